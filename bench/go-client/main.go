// The client of the `workloads` and `light` benchmarks. It uses etcd's Go client.
//
// The only argument is a job in JSON. Progress and results go to stdout as JSON lines, which lib/go-client.mjs reads.
package main

import (
	"encoding/json"
	"log"
	"os"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

// A job either loads the data set or, if it names an operation, runs a workload on it.
type job struct {
	Endpoints []string
	dataset

	// Versions is the number of times that a load writes each key.
	Versions int
	// Scattered makes a load visit the keys in a pseudorandom order instead of ascending.
	Scattered bool

	Operation string
	// Callers is the number of goroutines that each keep one operation in flight.
	Callers int
	// Watches is the number of watches on the whole data set.
	Watches int
	PrevKv  bool
	// ListKeys is the number of keys in the range of a list. With 0, the range extends to the last key.
	ListKeys int
	// HasWriter adds a slow writer on another key, so that consecutive reads see different revisions.
	HasWriter bool
	// Neighbors is the number of unmeasured puts that another client keeps in flight on the first member.
	Neighbors int
	// Connections is the number of connections that the callers share. They are spread over the members.
	Connections int

	WarmupSeconds   float64
	IntervalSeconds float64
	Intervals       int
	// InBlocks replaces the intervals: the callers run only on request, for the seconds in each line of stdin.
	InBlocks bool
}

func main() {
	log.SetFlags(0)
	if len(os.Args) != 2 {
		log.Fatal("this program is started by the benchmarks: see bench/README.md")
	}
	j := job{Connections: 3}
	check("parse the job", json.Unmarshal([]byte(os.Args[1]), &j))
	j.prepare()
	if j.Operation == "" {
		load(&j)
	} else {
		measure(&j)
	}
}

// connect returns a client with one connection, to a member that the index selects.
func (j *job) connect(index int) *clientv3.Client {
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{j.Endpoints[index%len(j.Endpoints)]}, Logger: zap.NewNop()})
	check("connect", err)
	return client
}

func check(action string, err error) {
	if err != nil {
		log.Fatalf("failed to %s: %v", action, err)
	}
}

func emit(fields map[string]any) {
	check("write a result", json.NewEncoder(os.Stdout).Encode(fields))
}
