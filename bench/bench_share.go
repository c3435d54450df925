// Runs the workers of a new share group, and a producer, with franz-go. bench/share_groups.py drives it. Once every
// worker has had a record it prints the partition's leader and coordinator. It then answers each command with JSON:
//
//	fill RECORDS         produces a backlog, while the workers wait
//	drain                lets them accept it
//	pace RATE SECONDS    produces at this rate, and waits until every record is accepted
package main

import (
	"bufio"
	"context"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var (
	servers = flag.String("servers", "", "HOST:PORT, comma separated")
	topic   = flag.String("topic", "", "an existing topic with one partition")
	workers = flag.Int("workers", 1, "each has its own client")
	node    = flag.Int("coordinator", -1, "the node that has to coordinate the group; -1: any but the leader")
	ctx     = context.Background()
	epoch   = time.Now() // a paced value begins with the nanoseconds from here until it was due, and was sent
)

type result map[string]float64

var (
	gate       sync.RWMutex   // a worker passes it before it accepts records
	unfinished sync.WaitGroup // one count for each record without a confirmed accept
	progress   struct {
		sync.Mutex
		isFinished []bool // by offset
		records    int
		sinceSent  []time.Duration
		sinceDue   []time.Duration // Go's timers are up to 1 ms late
		last       time.Time       // of a confirmed accept
		longestGap time.Duration
	}
)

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

// Returns -1 if the node names none.
func findCoordinator(client *kgo.Client, kind int8, key string) int32 {
	request := kmsg.NewPtrFindCoordinatorRequest()
	request.CoordinatorType, request.CoordinatorKeys = kind, []string{key}
	for {
		response, err := request.RequestWith(ctx, client)
		check(err)
		if err = kerr.ErrorForCode(response.Coordinators[0].ErrorCode); err == nil {
			return response.Coordinators[0].NodeID
		} else if err != kerr.CoordinatorNotAvailable {
			return -1
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// Chooses a group whose state is stored on another node than the leader. Kafka has a share coordinator for that
// state, and Stele uses the group's coordinator, so one node gets both roles.
func chooseGroup(client *kgo.Client) (group string, leader, coordinator int32) {
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{{Topic: topic}}
	metadata, err := request.RequestWith(ctx, client)
	check(err)
	leader = metadata.Topics[0].Partitions[0].Leader
	id := base64.RawURLEncoding.EncodeToString(metadata.Topics[0].TopicID[:])
	for i := 0; ; i++ {
		group = fmt.Sprint(*topic, "-", i)
		coordinator = findCoordinator(client, 0, group)
		if coordinator == leader || (*node >= 0 && int(coordinator) != *node) {
			continue
		}
		if store := findCoordinator(client, 2, group+":"+id+":0"); store < 0 || store == coordinator {
			return
		}
	}
}

func startAtEarliest(client *kgo.Client, group string) {
	request := kmsg.NewPtrIncrementalAlterConfigsRequest()
	request.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: "share.auto.offset.reset", Value: kmsg.StringPtr("earliest")}}}}
	response, err := request.RequestWith(ctx, client)
	check(err)
	check(kerr.ErrorForCode(response.Resources[0].ErrorCode))
}

func finish(records []*kgo.Record, delivered time.Duration) {
	progress.Lock()
	defer progress.Unlock()
	progress.longestGap, progress.last = max(progress.longestGap, time.Since(progress.last)), time.Now()
	for _, record := range records {
		for int64(len(progress.isFinished)) <= record.Offset {
			progress.isFinished = append(progress.isFinished, false)
		}
		if progress.isFinished[record.Offset] {
			log.Fatalf("offset %d was accepted twice", record.Offset)
		}
		progress.isFinished[record.Offset] = true
		if due := time.Duration(binary.BigEndian.Uint64(record.Value)); due > 0 {
			sent := time.Duration(binary.BigEndian.Uint64(record.Value[8:]))
			progress.sinceSent = append(progress.sinceSent, delivered-sent)
			progress.sinceDue = append(progress.sinceDue, delivered-due)
		}
	}
	progress.records += len(records)
	unfinished.Add(-len(records))
}

// Fetches, accepts, and waits for the confirmation. It does not fetch ahead, because the acknowledgements would then
// wait behind that fetch.
func work(group string, hasRecord chan<- struct{}) {
	var hasFailed atomic.Bool
	client := connect(kgo.ShareGroup(group), kgo.ConsumeTopics(*topic), kgo.MaxConcurrentFetches(0),
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
			if results.Error() != nil {
				hasFailed.Store(true)
			}
		}))
	var first sync.Once
	for {
		records := client.PollFetches(ctx).Records()
		delivered := time.Since(epoch)
		if len(records) == 0 {
			continue
		}
		first.Do(func() { hasRecord <- struct{}{} })
		gate.RLock()
		gate.RUnlock()
		client.MarkAcks(kgo.AckAccept)
		check(client.FlushAcks(ctx))
		if !hasFailed.Swap(false) {
			finish(records, delivered)
		}
	}
}

// With `due` 0, the record has no latency.
func send(client *kgo.Client, due time.Duration) {
	value := make([]byte, 100)
	if due > 0 {
		binary.BigEndian.PutUint64(value, uint64(due))
		binary.BigEndian.PutUint64(value[8:], uint64(time.Since(epoch)))
	}
	unfinished.Add(1)
	client.Produce(ctx, &kgo.Record{Topic: *topic, Value: value}, func(_ *kgo.Record, err error) { check(err) })
}

func cpuSeconds() float64 {
	var usage syscall.Rusage
	check(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return float64(usage.Utime.Nano()+usage.Stime.Nano()) / 1e9
}

func percentileMs(latencies []time.Duration, percent int) float64 {
	if len(latencies) == 0 {
		return 0
	}
	slices.Sort(latencies)
	return latencies[len(latencies)*percent/100].Seconds() * 1000
}

func measure(action func()) result {
	start, startCPU := time.Now(), cpuSeconds()
	progress.Lock()
	progress.records, progress.sinceSent, progress.sinceDue = 0, nil, nil
	progress.last, progress.longestGap = start, 0
	progress.Unlock()
	action()
	unfinished.Wait()
	seconds, cpu := time.Since(start).Seconds(), cpuSeconds()-startCPU
	return result{"records": float64(progress.records), "seconds": seconds, "client_cpu": cpu,
		"gap_ms": progress.longestGap.Seconds() * 1000, "p99_due_ms": percentileMs(progress.sinceDue, 99),
		"p50_ms": percentileMs(progress.sinceSent, 50), "p99_ms": percentileMs(progress.sinceSent, 99)}
}

func obey(producer *kgo.Client, line string) result {
	var command string
	var count, seconds float64
	_, _ = fmt.Sscan(line, &command, &count, &seconds) // not every command has numbers
	switch command {
	case "fill":
		gate.Lock()
		for range int(count) {
			send(producer, 0)
		}
		check(producer.Flush(ctx))
		return result{}
	case "drain":
		return measure(gate.Unlock)
	case "pace":
		return measure(func() {
			start := time.Since(epoch)
			for i := range int(count * seconds) {
				due := start + time.Duration(float64(i)/count*float64(time.Second))
				time.Sleep(due - time.Since(epoch))
				send(producer, due)
			}
		})
	}
	log.Fatalf("unknown command %q", line)
	return nil
}

func main() {
	flag.Parse()
	debug.SetGCPercent(400) // the client shares the CPUs with the nodes
	producer := connect(kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ProducerBatchMaxBytes(16384)) // the default of Java's producer
	group, leader, coordinator := chooseGroup(producer)
	startAtEarliest(producer, group)
	hasRecord := make(chan struct{})
	gate.Lock() // each worker keeps its first record, so the next one goes to another
	for range *workers {
		go work(group, hasRecord)
	}
	for range *workers {
		send(producer, 0)
		<-hasRecord
	}
	measure(gate.Unlock)
	output := json.NewEncoder(os.Stdout)
	check(output.Encode(map[string]int32{"leader": leader, "coordinator": coordinator}))
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		check(output.Encode(obey(producer, lines.Text())))
	}
}
