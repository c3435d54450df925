// What tools on franz-go learn of a cluster:  go_tools SERVERS
// It prints the library's guess of the release, and fails if an API is missing by which kminion or Redpanda Console
// enables a feature. It needs the group "readers" with a lag of 1 on the topic "orders".
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	client := must(kgo.NewClient(kgo.SeedBrokers(strings.Split(os.Args[1], ",")...)))
	defer client.Close()
	request := kmsg.NewPtrApiVersionsRequest()
	request.ClientSoftwareName, request.ClientSoftwareVersion = "tools", "1"
	versions := kversion.FromApiVersionsResponse(must(request.RequestWith(ctx, client)))
	for _, key := range []kmsg.Key{kmsg.DescribeLogDirs, kmsg.DescribeConfigs, kmsg.IncrementalAlterConfigs,
		kmsg.ListGroups, kmsg.DescribeGroups, kmsg.DeleteGroups, kmsg.OffsetCommit, kmsg.OffsetDelete,
		kmsg.DeleteRecords, kmsg.ListPartitionReassignments, kmsg.AlterPartitionAssignments,
		kmsg.DescribeClientQuotas, kmsg.DescribeUserSCRAMCredentials, kmsg.AlterUserSCRAMCredentials} {
		if !versions.HasKey(key.Int16()) {
			log.Fatalf("%s is not advertised", key.Name())
		}
	}
	admin := kadm.NewClient(client)
	if lag := must(admin.Lag(ctx, "readers"))["readers"]; lag.Error() != nil || lag.Lag.Total() != 1 {
		log.Fatalf("the lag is %+v", lag)
	}
	if dirs := must(admin.DescribeAllLogDirs(ctx, nil)); len(dirs) != 3 {
		log.Fatalf("the log directories are %+v", dirs)
	}
	fmt.Println(versions.VersionGuess())
}
