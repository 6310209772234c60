package main

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// operations serves runner/injected.py, which describes the input and output.
func operations() {
	for {
		var operation, name string
		if _, err := fmt.Scan(&operation, &name); err != nil {
			return
		}
		result, err := operate(operation, name)
		if err != nil {
			result = err
		}
		fmt.Println(strings.ReplaceAll(fmt.Sprintf("%+v", result), "\n", " "))
	}
}

func operate(operation, name string) (any, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 40*time.Second)
	defer cancel()
	member := []kgo.Opt{kgo.ConsumerGroup(name), kgo.ConsumeTopics("in"), kgo.DisableAutoCommit()}
	options := append(map[string][]kgo.Opt{
		"produce":     {kgo.DisableIdempotentWrite()},
		"rounds":      {kgo.DisableIdempotentWrite(), kgo.ManualFlushing(), kgo.RecordPartitioner(kgo.ManualPartitioner())},
		"consume":     member,
		"consume-848": append(member, kgo.ServerSideBalancer()),
		"resume":      {kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"in": {0: kgo.NewOffset().At(1).WithEpoch(0)}})},
		"transact":    append(member, kgo.TransactionalID(name)),
	}[operation], kgo.SeedBrokers(*bootstrap), kgo.ClientID(name), kgo.HeartbeatInterval(50*time.Millisecond),
		kgo.MetadataMinAge(50*time.Millisecond), kgo.WithLogger(kgo.BasicLogger(os.Stderr, kgo.LogLevelInfo, nil)))
	if operation == "transact" {
		return copyOnce(ctx, options)
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	switch operation {
	case "produce":
		return "ok", client.ProduceSync(ctx, &kgo.Record{Topic: "out"}).FirstErr()
	case "rounds":
		marks := make([]byte, 8)
		for n := 0; n < len(marks) && err == nil; n++ {
			client.Produce(ctx, &kgo.Record{Topic: name, Partition: int32(n % 2)}, func(_ *kgo.Record, err error) {
				marks[n] = map[bool]byte{true: '+', false: '-'}[err == nil]
			})
			if n%2 == 1 {
				err = client.Flush(ctx)
			}
		}
		return string(marks), err
	case "resume":
		return "ok", client.PollFetches(ctx).Err()
	case "consume", "consume-848":
		if err := client.PollFetches(ctx).Err(); err != nil {
			return nil, err
		}
		defer time.Sleep(200 * time.Millisecond)
		return "ok", client.CommitUncommittedOffsets(ctx)
	}
	return callAdmin(ctx, kadm.NewClient(client), operation, name)
}

func copyOnce(ctx context.Context, options []kgo.Opt) (any, error) {
	session, err := kgo.NewGroupTransactSession(options...)
	if err != nil {
		return nil, err
	}
	defer session.Close()
	if err := session.PollFetches(ctx).Err(); err != nil {
		return nil, err
	}
	if err := session.Begin(); err != nil {
		return nil, err
	}
	if err := session.ProduceSync(ctx, &kgo.Record{Topic: "out"}).FirstErr(); err != nil {
		return nil, err
	}
	committed, err := session.End(ctx, kgo.TryCommit)
	return map[bool]string{true: "ok", false: "aborted"}[committed], err
}

// callAdmin returns kadm's result, which holds the errors of its parts.
func callAdmin(ctx context.Context, admin *kadm.Client, api, name string) (any, error) {
	in := kadm.TopicsSet{"in": {0: {}}}
	switch api {
	case "AlterConfigs":
		return admin.AlterTopicConfigsState(ctx, nil, "in")
	case "AlterPartitionReassignments":
		return admin.AlterPartitionAssignments(ctx, kadm.AlterPartitionAssignmentsReq{"in": {0: {1}}})
	case "ConsumerGroupDescribe":
		return admin.DescribeConsumerGroups(ctx, name)
	case "CreatePartitions":
		return admin.UpdatePartitions(ctx, 2, "out")
	case "CreateTopics":
		return admin.CreateTopic(ctx, 1, 1, nil, name)
	case "DeleteGroups":
		return admin.DeleteGroup(ctx, name)
	case "DeleteRecords":
		return admin.DeleteRecords(ctx, kadm.Offsets{"in": {0: {Topic: "in"}}})
	case "DeleteTopics":
		return admin.DeleteTopic(ctx, "in")
	case "DescribeConfigs":
		return admin.DescribeTopicConfigs(ctx, "in")
	case "DescribeGroups":
		return admin.DescribeGroups(ctx, name)
	case "DescribeProducers":
		return admin.DescribeProducers(ctx, in)
	case "DescribeTransactions":
		return admin.DescribeTransactions(ctx, name)
	case "ElectLeaders":
		return admin.ElectLeaders(ctx, kadm.ElectPreferredReplica, in)
	case "IncrementalAlterConfigs":
		return admin.AlterTopicConfigs(ctx, nil, "in")
	case "ListGroups":
		return admin.ListGroups(ctx)
	case "ListOffsets":
		return admin.ListEndOffsets(ctx, "in")
	case "ListPartitionReassignments":
		return admin.ListPartitionReassignments(ctx, in)
	case "ListTransactions":
		return admin.ListTransactions(ctx, nil, nil)
	case "Metadata":
		return admin.Metadata(ctx, "in")
	case "OffsetDelete":
		return admin.DeleteOffsets(ctx, name, in)
	case "OffsetFetch":
		return admin.FetchOffsets(ctx, name)
	}
	return nil, fmt.Errorf("no operation %s", api)
}
