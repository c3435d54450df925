// Prints the records of partition 0 of each topic, for test_log_shapes.sh:  go_readers CLIENT SERVERS TOPIC...
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/IBM/sarama"
	"github.com/segmentio/kafka-go"
	"github.com/twmb/franz-go/pkg/kgo"
)

var (
	servers = strings.Split(os.Args[2], ",")
	ctx     = context.Background()
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Panic(err)
	}
	return value
}

func show(topic string, offset int64, key, value []byte) {
	fmt.Printf("%s %d %s %s\n", topic, offset, key, value)
}

func readFranz(topic string) {
	client := must(kgo.NewClient(kgo.SeedBrokers(servers...), kgo.ConsumeTopics(topic),
		kgo.FetchIsolationLevel(kgo.ReadCommitted())))
	for {
		fetches := client.PollFetches(ctx)
		for _, record := range must(fetches.Records(), fetches.Err()) {
			show(topic, record.Offset, record.Key, record.Value)
		}
	}
}

func readSarama(version sarama.KafkaVersion) func(string) {
	return func(topic string) {
		config := sarama.NewConfig()
		config.Version = version
		config.Consumer.IsolationLevel = sarama.ReadCommitted
		partition := must(must(sarama.NewConsumer(servers, config)).ConsumePartition(topic, 0, sarama.OffsetOldest))
		for record := range partition.Messages() {
			show(topic, record.Offset, record.Key, record.Value)
		}
	}
}

func readSegment(topic string) {
	reader := kafka.NewReader(kafka.ReaderConfig{Brokers: servers, Topic: topic, MaxWait: 500 * time.Millisecond,
		IsolationLevel: kafka.ReadCommitted})
	for {
		record := must(reader.ReadMessage(ctx))
		show(topic, record.Offset, record.Key, record.Value)
	}
}

func main() {
	read := map[string]func(string){
		"franz-go":      readFranz,
		"sarama":        readSarama(sarama.DefaultVersion),
		"sarama-newest": readSarama(sarama.MaxVersion),
		"sarama-1.1":    readSarama(sarama.V1_1_0_0),
		"kafka-go":      readSegment,
	}[os.Args[1]]
	for _, topic := range os.Args[3:] {
		go read(topic)
	}
	select {}
}
