// franz-go, sarama or kafka-go, by its NAME, as a producer of turned_away.py.
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/IBM/sarama"
	"github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/sasl"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
)

const topic = "orders"

var (
	ctx   = context.Background()
	value = []byte("order")
)

// The token, as sarama and kafka-go take it.
type bearer string

func (b bearer) Token() (*sarama.AccessToken, error) {
	return &sarama.AccessToken{Token: string(b)}, nil
}
func (bearer) Name() string                                       { return "OAUTHBEARER" }
func (bearer) Next(context.Context, []byte) (bool, []byte, error) { return true, nil, nil }
func (b bearer) Start(context.Context) (sasl.StateMachine, []byte, error) {
	return b, []byte("n,,\x01auth=Bearer " + b + "\x01\x01"), nil
}

// These return the function that produces a record.

func openFranz(servers []string, token string) (func() error, error) {
	options := []kgo.Opt{kgo.SeedBrokers(servers...)}
	if token != "" {
		options = append(options, kgo.SASL(oauth.Auth{Token: token}.AsMechanism()))
	}
	client, err := kgo.NewClient(options...)
	// franz-go never gives up a record that it has written to a connection, even a dead one. So more follow.
	return func() error {
		var results kgo.FirstErrPromise
		for key := range byte(20) {
			client.Produce(ctx, &kgo.Record{Topic: topic, Key: []byte{key}, Value: value}, results.Promise())
			time.Sleep(20 * time.Millisecond)
		}
		return results.Err()
	}, err
}

func openSarama(servers []string, token string) (func() error, error) {
	config := sarama.NewConfig()
	config.Producer.Return.Successes = true
	config.Net.SASL.Enable = token != ""
	config.Net.SASL.Mechanism = sarama.SASLTypeOAuth
	config.Net.SASL.TokenProvider = bearer(token)
	producer, err := sarama.NewSyncProducer(servers, config)
	return func() error {
		_, _, err := producer.SendMessage(&sarama.ProducerMessage{Topic: topic, Value: sarama.ByteEncoder(value)})
		return err
	}, err
}

func openKafkaGo(servers []string, token string) (func() error, error) {
	transport := &kafka.Transport{}
	if token != "" {
		transport.SASL = bearer(token)
	}
	writer := &kafka.Writer{
		Addr: kafka.TCP(servers...), Topic: topic, Transport: transport, BatchSize: 1, RequiredAcks: kafka.RequireAll}
	return func() error { return writer.WriteMessages(ctx, kafka.Message{Value: value}) }, nil
}

func main() {
	open := map[string]func([]string, string) (func() error, error){
		"franz-go": openFranz, "sarama": openSarama, "kafka-go": openKafkaGo}[os.Args[1]]
	producers := map[string]func() error{}
	fmt.Println("ready")
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		words := strings.Split(lines.Text(), " ")
		var err error
		if producers[words[0]] == nil {
			producers[words[0]], err = open(strings.Split(words[1], ","), words[2])
		}
		if err == nil {
			err = producers[words[0]]()
		}
		if err == nil {
			fmt.Println("ok")
		} else {
			fmt.Printf("%q\n", err)
		}
	}
}
