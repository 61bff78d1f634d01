// Runs a closed-loop workload and reports the operations that complete in each interval.
package main

import (
	"context"
	"fmt"
	"log"
	"slices"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	requestTimeout = time.Minute
	writerPeriod   = 5 * time.Millisecond
	// The pause after a failure, which keeps callers from spinning while a member is down.
	failurePause = 10 * time.Millisecond
)

// A recorder collects the outcomes of the current interval.
type recorder struct {
	sync.Mutex
	latencies []time.Duration
	failures  int
	events    int
}

// measure emits one line when the warm-up ends, and another at the end of each interval.
func measure(j *job) {
	clients := make([]*clientv3.Client, j.Connections)
	for i := range clients {
		clients[i] = j.connect(i)
	}
	var outcomes recorder
	if j.Operation == "queue-head" {
		leaveOneJob(clients[0])
	}
	for i := range j.Watches {
		watch(clients[i%len(clients)], j.PrevKv, &outcomes)
	}
	if j.HasWriter {
		go repeat(func(ctx context.Context) error {
			time.Sleep(writerPeriod)
			_, err := clients[0].Put(ctx, "/writer", "value")
			return err
		}, nil)
	}
	if j.Neighbors > 0 {
		client := j.connect(0)
		for i := range j.Neighbors {
			go repeat((&caller{j, client, newRandom(-1 - i)}).put, nil)
		}
	}
	// The seeds differ between runs, so that a second run on a data set does not find its keys in the page cache.
	seed := int(time.Now().UnixNano())
	operations := make([]operation, j.Callers)
	for i := range operations {
		operations[i] = (&caller{j, clients[i%len(clients)], newRandom(seed + i)}).operation()
	}
	if j.InBlocks {
		runBlocks(operations, &outcomes)
		return
	}
	for _, each := range operations {
		go repeat(each, &outcomes)
	}

	outcomes.report(j.WarmupSeconds)
	for range j.Intervals {
		outcomes.report(j.IntervalSeconds)
	}
}

// runBlocks emits one line for each block, when its last operation has ended.
func runBlocks(operations []operation, outcomes *recorder) {
	for {
		var seconds float64
		if _, err := fmt.Scanln(&seconds); err != nil {
			return
		}
		start := time.Now()
		var callers sync.WaitGroup
		for _, each := range operations {
			callers.Go(func() {
				for time.Since(start).Seconds() < seconds {
					runOnce(each, outcomes)
				}
			})
		}
		callers.Wait()
		outcomes.emitSince(start)
	}
}

// repeat runs until the process exits.
func repeat(run operation, outcomes *recorder) {
	for {
		runOnce(run, outcomes)
	}
}

// runOnce ignores the outcome if there is no recorder.
func runOnce(run operation, outcomes *recorder) {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	start := time.Now()
	err := run(ctx)
	if outcomes != nil {
		outcomes.add(time.Since(start), err)
	}
	cancel()
	if err != nil {
		time.Sleep(failurePause)
	}
}

// leaveOneJob turns the data set into a queue in which one job follows many deleted ones.
func leaveOneJob(client *clientv3.Client) {
	_, err := client.Delete(context.Background(), keyPrefix, clientv3.WithPrefix())
	check("delete the jobs", err)
	_, err = client.Put(context.Background(), keyPrefix+"waiting", "job")
	check("add a job", err)
}

// watch returns once the watch is established.
func watch(client *clientv3.Client, prevKv bool, outcomes *recorder) {
	options := []clientv3.OpOption{clientv3.WithPrefix(), clientv3.WithCreatedNotify()}
	if prevKv {
		options = append(options, clientv3.WithPrevKV())
	}
	responses := client.Watch(context.Background(), keyPrefix, options...)
	created := <-responses
	check("create a watch", created.Err())
	go func() {
		for response := range responses {
			check("watch", response.Err())
			outcomes.Lock()
			outcomes.events += len(response.Events)
			outcomes.Unlock()
		}
		log.Fatal("a watch has ended")
	}()
}

func (r *recorder) add(latency time.Duration, err error) {
	r.Lock()
	defer r.Unlock()
	if err == nil {
		r.latencies = append(r.latencies, latency)
	} else if r.failures++; r.failures == 1 {
		log.Printf("an operation failed: %v", err)
	}
}

// report waits for one interval, and emits and resets the outcomes.
func (r *recorder) report(seconds float64) {
	start := time.Now()
	time.Sleep(time.Duration(seconds * float64(time.Second)))
	r.emitSince(start)
}

func (r *recorder) emitSince(start time.Time) {
	r.Lock()
	latencies := r.latencies
	result := map[string]any{"operations": len(latencies), "failures": r.failures, "events": r.events, "seconds": time.Since(start).Seconds()}
	r.latencies, r.failures, r.events = nil, 0, 0
	r.Unlock()
	if len(latencies) > 0 {
		slices.Sort(latencies)
		result["p50"] = 1000 * latencies[len(latencies)/2].Seconds()
		result["p99"] = 1000 * latencies[len(latencies)*99/100].Seconds()
	}
	emit(result)
}
