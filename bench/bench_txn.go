// Runs transactions back to back with franz-go, beside a read_committed consumer, and prints the result as JSON.
// bench/transactions.py drives it. Once it is connected it prints a line, and it starts when it reads one.
package main

import (
	"bufio"
	"context"
	"encoding/binary"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var (
	servers    = flag.String("servers", "", "HOST:PORT, comma separated")
	topic      = flag.String("topic", "", "an existing topic")
	producers  = flag.Int("producers", 1, "each has its own transactional id")
	partitions = flag.Int("partitions", 1, "a transaction writes one record of 100 bytes to each")
	duration   = flag.Duration("duration", 3*time.Second, "no transaction begins after this time")
	ctx        = context.Background()
)

type transaction struct {
	commitCall time.Time
	unread     int
}

// The transactions whose commit was called and whose records were not all read, by the number in those records.
var pending sync.Map
var lastNumber atomic.Uint64

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// With the default back-offs, which are seconds, a failover would measure the client.
func connect(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(strings.Split(*servers, ",")...),
		kgo.MetadataMinAge(50*time.Millisecond), kgo.RequestRetries(10000), kgo.RetryTimeout(time.Minute),
		kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }))...)
	check(err)
	return client
}

func transact(client *kgo.Client) {
	number := lastNumber.Add(1)
	records := make([]*kgo.Record, *partitions)
	for i := range records {
		records[i] = &kgo.Record{Topic: *topic, Partition: int32(i), Value: make([]byte, 100)}
		binary.BigEndian.PutUint64(records[i].Value, number)
	}
	check(client.BeginTransaction())
	check(client.ProduceSync(ctx, records...).FirstErr())
	pending.Store(number, &transaction{time.Now(), *partitions})
	check(client.EndTransaction(ctx, kgo.TryCommit))
}

// Sends, for each transaction, the time from its commit call until its last record was read.
func consume(latencies chan<- time.Duration) {
	client := connect(kgo.ConsumeTopics(*topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	for {
		client.PollFetches(ctx).EachRecord(func(record *kgo.Record) {
			number := binary.BigEndian.Uint64(record.Value)
			entry, isPending := pending.Load(number)
			if !isPending {
				log.Fatalf("a record of transaction %d was read twice or before its commit", number)
			}
			if entry.(*transaction).unread--; entry.(*transaction).unread == 0 {
				pending.Delete(number)
				latencies <- time.Since(entry.(*transaction).commitCall)
			}
		})
	}
}

func coordinatorOf(client *kgo.Client, id string) int32 {
	request := kmsg.NewPtrFindCoordinatorRequest()
	request.CoordinatorType, request.CoordinatorKeys = 1, []string{id}
	response, err := request.RequestWith(ctx, client)
	check(err)
	return response.Coordinators[0].NodeID
}

func milliseconds(duration time.Duration) float64 { return float64(duration) / 1e6 }

func main() {
	flag.Parse()
	latencies := make(chan time.Duration, 1<<20)
	go consume(latencies)
	clients := make([]*kgo.Client, *producers)
	for i := range clients {
		clients[i] = connect(kgo.TransactionalID(fmt.Sprint("bench-", i)), kgo.ProducerLinger(0),
			kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
		transact(clients[i])
		<-latencies
	}
	output := json.NewEncoder(os.Stdout)
	check(output.Encode(map[string]int32{"coordinator": coordinatorOf(clients[0], "bench-0")}))
	_, err := bufio.NewReader(os.Stdin).ReadString('\n')
	check(err)

	start := time.Now()
	first := make([]time.Duration, *producers)
	var running sync.WaitGroup
	for i, client := range clients {
		running.Go(func() {
			transact(client)
			for first[i] = time.Since(start); time.Since(start) < *duration; {
				transact(client)
			}
		})
	}
	running.Wait()
	seconds := time.Since(start).Seconds()
	visible := make([]time.Duration, int(lastNumber.Load())-*producers)
	for i := range visible {
		visible[i] = <-latencies
	}
	slices.Sort(visible)
	check(output.Encode(map[string]float64{"transactions": float64(len(visible)), "seconds": seconds,
		"p99_ms": milliseconds(visible[len(visible)*99/100]), "first_ms": milliseconds(first[0])}))
}
