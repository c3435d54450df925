// franz-go produces to topic t, reads the records back in a new group, and commits.
//
//	secure_franz SERVERS CA_FILE MECHANISM USER PASSWORD
//	secure_franz SERVERS CA_FILE SSL CERTIFICATE_FILE KEY_FILE
package main

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"log"
	"os"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

const records = 300

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	ctx, id := context.Background(), rand.Text()
	ca, err := os.ReadFile(os.Args[2])
	check(err)
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(ca)
	options := []kgo.Opt{kgo.SeedBrokers(strings.Split(os.Args[1], ",")...), kgo.DialTLSConfig(config),
		kgo.ConsumerGroup(id), kgo.ConsumeTopics("t")}
	switch first, second := os.Args[4], os.Args[5]; os.Args[3] {
	case "PLAIN":
		options = append(options, kgo.SASL(plain.Auth{User: first, Pass: second}.AsMechanism()))
	case "SCRAM-SHA-256":
		options = append(options, kgo.SASL(scram.Auth{User: first, Pass: second}.AsSha256Mechanism()))
	case "SCRAM-SHA-512":
		options = append(options, kgo.SASL(scram.Auth{User: first, Pass: second}.AsSha512Mechanism()))
	default:
		pair, err := tls.LoadX509KeyPair(first, second)
		check(err)
		config.Certificates = []tls.Certificate{pair}
	}
	client, err := kgo.NewClient(options...)
	check(err)
	defer client.Close()
	check(client.Ping(ctx))

	var batch []*kgo.Record
	for i := range records {
		batch = append(batch, &kgo.Record{Topic: "t", Key: []byte(strconv.Itoa(i)), Value: []byte(id)})
	}
	check(client.ProduceSync(ctx, batch...).FirstErr())
	for count := 0; count < records; {
		fetches := client.PollFetches(ctx)
		check(fetches.Err())
		fetches.EachRecord(func(record *kgo.Record) {
			if string(record.Value) == id {
				count++
			}
		})
	}
	check(client.CommitUncommittedOffsets(ctx))
}
