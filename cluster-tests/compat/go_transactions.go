// The steps of test_transactional_clients.sh with sarama:  go_transactions CLIENT SERVERS
package main

import (
	"bufio"
	"errors"
	"fmt"
	"log"
	"os"
	"strings"

	"github.com/IBM/sarama"
)

var name = os.Args[1]

func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}

func connect() sarama.SyncProducer {
	config := sarama.NewConfig()
	config.Version = map[string]sarama.KafkaVersion{
		"sarama": sarama.DefaultVersion, "sarama-newest": sarama.MaxVersion, "sarama-1.1": sarama.V1_1_0_0}[name]
	config.Net.MaxOpenRequests = 1
	config.Producer.Idempotent = true
	config.Producer.Partitioner = sarama.NewManualPartitioner
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Producer.Return.Successes = true
	config.Producer.Transaction.ID = name
	producer, err := sarama.NewSyncProducer(strings.Split(os.Args[2], ","), config)
	check(err)
	return producer
}

// sarama sends the offset only when it commits.
func write(producer sarama.SyncProducer, value string, offset int64) {
	check(producer.BeginTxn())
	for partition := range int32(3) {
		_, _, err := producer.SendMessage(
			&sarama.ProducerMessage{Topic: name, Partition: partition, Value: sarama.StringEncoder(value)})
		check(err)
	}
	if offset > 0 {
		check(producer.AddOffsetsToTxn(map[string][]*sarama.PartitionOffsetMetadata{name: {{Offset: offset}}}, name))
	}
}

func main() {
	first := connect()
	write(first, "first", 2)
	check(first.CommitTxn())
	write(first, "aborted", 4)
	check(first.AbortTxn())
	write(first, "fenced", 6)
	second := connect()
	if err := first.CommitTxn(); !errors.Is(err, sarama.ErrProducerFenced) && !errors.Is(err, sarama.ErrInvalidProducerEpoch) {
		log.Panicf("the commit of the fenced producer returned %v", err)
	}
	write(second, "second", 0)
	check(second.CommitTxn())
	for input := bufio.NewScanner(os.Stdin); input.Scan() && input.Text() != ""; {
		write(second, input.Text(), 0)
		fmt.Println(input.Text())
		input.Scan()
		check(second.CommitTxn())
		fmt.Println("committed")
	}
}
