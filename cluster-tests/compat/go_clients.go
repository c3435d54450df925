// A Go client works while a node is killed:  go_clients CLIENT SERVERS NODE_PID
// It creates a topic, produces with every codec, consumes and commits in a group, and kills the node. It then produces
// again, and the same consumer has to get every record.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/IBM/sarama"
	"github.com/segmentio/kafka-go"
)

const codecs, batch, half = 5, 100, 500 // both libraries number the codecs as Kafka does

var (
	name    = os.Args[1]
	servers = strings.Split(os.Args[2], ",")
	ctx     = context.Background()
	values  = make(chan []byte, 100*half)
)

type client interface {
	produce(codec, first int)
	finish() (committed int64)
}

func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func valueOf(number int) []byte { return fmt.Appendf(nil, "%0200d", number) }

type saramaClient struct {
	version sarama.KafkaVersion
	group   sarama.ConsumerGroup
}

func (c *saramaClient) config() *sarama.Config {
	config := sarama.NewConfig()
	config.Version = c.version
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	config.Producer.Return.Successes = true
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Producer.Partitioner = sarama.NewRoundRobinPartitioner
	config.Producer.Retry.Max = 100
	return config
}

func (*saramaClient) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (*saramaClient) Cleanup(sarama.ConsumerGroupSession) error { return nil }
func (*saramaClient) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for record := range claim.Messages() {
		session.MarkMessage(record, "")
		values <- record.Value
	}
	return nil
}

func newSarama(version sarama.KafkaVersion) client {
	c := &saramaClient{version: version}
	admin := must(sarama.NewClusterAdmin(servers, c.config()))
	check(admin.CreateTopic(name, &sarama.TopicDetail{NumPartitions: 3, ReplicationFactor: 3}, false))
	check(admin.Close())
	c.group = must(sarama.NewConsumerGroup(servers, name, c.config()))
	go func() {
		for c.group.Consume(ctx, []string{name}, c) != sarama.ErrClosedConsumerGroup {
			time.Sleep(100 * time.Millisecond)
		}
	}()
	return c
}

func (c *saramaClient) produce(codec, first int) {
	config := c.config()
	if codec != int(sarama.CompressionZSTD) || c.version.IsAtLeast(sarama.V2_1_0_0) {
		config.Producer.Compression = sarama.CompressionCodec(codec)
	}
	var records []*sarama.ProducerMessage
	for number := first; number < first+batch; number++ {
		records = append(records, &sarama.ProducerMessage{Topic: name, Value: sarama.ByteEncoder(valueOf(number))})
	}
	producer := must(sarama.NewSyncProducer(servers, config))
	check(producer.SendMessages(records))
	check(producer.Close())
}

func (c *saramaClient) finish() (committed int64) {
	check(c.group.Close())
	admin := must(sarama.NewClusterAdmin(servers, c.config()))
	for _, block := range must(admin.ListConsumerGroupOffsets(name, map[string][]int32{name: {0, 1, 2}})).Blocks[name] {
		committed += block.Offset
	}
	if must(admin.ListConsumerGroups())[name] != "consumer" || must(admin.ListTopics())[name].NumPartitions != 3 ||
		must(admin.DescribeConsumerGroups([]string{name}))[0].State != "Empty" {
		log.Panic("wrong descriptions")
	}
	check(admin.DeleteTopic(name))
	return committed
}

type segmentClient struct{ reader *kafka.Reader }

func segmentAdmin() *kafka.Client {
	return &kafka.Client{Addr: kafka.TCP(servers...), Transport: &kafka.Transport{}}
}

func newSegment() client {
	topic := kafka.TopicConfig{Topic: name, NumPartitions: 3, ReplicationFactor: 3}
	check(must(segmentAdmin().CreateTopics(ctx, &kafka.CreateTopicsRequest{Topics: []kafka.TopicConfig{topic}})).Errors[name])
	reader := kafka.NewReader(kafka.ReaderConfig{Brokers: servers, GroupID: name, Topic: name,
		MaxWait: 500 * time.Millisecond, JoinGroupBackoff: 200 * time.Millisecond})
	go func() {
		for {
			if record, err := reader.FetchMessage(ctx); err != nil {
				time.Sleep(100 * time.Millisecond)
			} else {
				for reader.CommitMessages(ctx, record) != nil {
					time.Sleep(100 * time.Millisecond)
				}
				values <- record.Value
			}
		}
	}()
	return &segmentClient{reader}
}

func (*segmentClient) produce(codec, first int) {
	writer := kafka.Writer{Addr: kafka.TCP(servers...), Topic: name, Compression: kafka.Compression(codec),
		RequiredAcks: kafka.RequireAll, BatchTimeout: 10 * time.Millisecond, MaxAttempts: 100,
		Transport: &kafka.Transport{MetadataTTL: 200 * time.Millisecond}}
	var records []kafka.Message
	for number := first; number < first+batch; number++ {
		records = append(records, kafka.Message{Value: valueOf(number)})
	}
	// The writer leaves it to the application to retry if a node dies during its first Metadata request.
	err := writer.WriteMessages(ctx, records...)
	for errors.Is(err, syscall.ECONNRESET) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.EOF) {
		time.Sleep(200 * time.Millisecond)
		err = writer.WriteMessages(ctx, records...)
	}
	check(err)
	check(writer.Close())
}

func (c *segmentClient) finish() (committed int64) {
	check(c.reader.Close())
	admin := segmentAdmin()
	request := kafka.OffsetFetchRequest{GroupID: name, Topics: map[string][]int{name: {0, 1, 2}}}
	for _, partition := range must(admin.OffsetFetch(ctx, &request)).Topics[name] {
		committed += partition.CommittedOffset
	}
	check(must(admin.DescribeGroups(ctx, &kafka.DescribeGroupsRequest{GroupIDs: []string{name}})).Groups[0].Error)
	check(must(admin.DeleteTopics(ctx, &kafka.DeleteTopicsRequest{Topics: []string{name}})).Errors[name])
	return committed
}

func main() {
	c := map[string]func() client{
		"sarama":        func() client { return newSarama(sarama.DefaultVersion) },
		"sarama-newest": func() client { return newSarama(sarama.MaxVersion) },
		"sarama-1.1":    func() client { return newSarama(sarama.V1_1_0_0) },
		"kafka-go":      newSegment,
	}[name]()
	seen := map[int]bool{}
	for start := 0; start < 2*half; start += half {
		if start > 0 {
			check(syscall.Kill(must(strconv.Atoi(os.Args[3])), syscall.SIGKILL))
		}
		for codec := range codecs {
			c.produce(codec, start+codec*batch)
		}
		for number := 0; number < start+half; number++ {
			for !seen[number] {
				seen[must(strconv.Atoi(string(<-values)))] = true
			}
		}
	}
	// These producers are not idempotent, so the log may have more.
	if committed := c.finish(); committed < 2*half {
		log.Panicf("%d records are committed", committed)
	}
	fmt.Printf("%s: %d records\n", name, len(seen))
}
