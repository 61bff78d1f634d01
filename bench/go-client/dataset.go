// The keys and values of the benchmarks, and the loader that writes them.
package main

import (
	"context"
	"fmt"
	"log"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	keyPrefix        = "/registry/pods/"
	keysPerNamespace = 200
	textBytes        = 16 << 20

	// A transaction of the loader stays within etcd's default limits of 128 operations and 1.5 MiB.
	maxPutsPerTxn   = 128
	meanBytesPerTxn = 900_000
	txnsInFlight    = 8
	// A prime above any key count, so that multiplying by it modulo the key count visits every key once.
	stride = 2_654_435_761
)

// The parts of a pod's manifest from which values are made. Each takes one random number.
var fragments = []string{
	`{"name":"worker-%08x",`, `"uid":"%08x",`, `"pod-template-hash":"%08x",`, `"resourceVersion":"%d",`,
	`"image":"registry/app:%08x",`, `"containerID":"containerd://%08x"},`, `"secretName":"token-%08x",`,
	`"mountPath":"/var/run/%08x",`, `"observedGeneration":%d,`, `"ready":true,"nodeName":"node-%08x"},`,
}

type dataset struct {
	Keys int
	// ValueBytes is the mean size of a value. Sizes are uniform between half and one and a half times the mean.
	ValueBytes int
	// Values are substrings of this text, so that making one costs no CPU time.
	text string
}

func (d *dataset) prepare() {
	var text strings.Builder
	for random := newRandom(0); text.Len() < textBytes; {
		fmt.Fprintf(&text, fragments[random.IntN(len(fragments))], random.Uint32())
	}
	d.text = text.String()
}

func newRandom(seed int) *rand.Rand { return rand.New(rand.NewPCG(uint64(seed), 1)) }

// keyAt returns keys that sort in the order of their indexes.
func keyAt(index int) string {
	return fmt.Sprintf("%steam-%07d/pod-%03d", keyPrefix, index/keysPerNamespace, index%keysPerNamespace)
}

func (d *dataset) randomKey(random *rand.Rand) string { return keyAt(random.IntN(d.Keys)) }

func (d *dataset) randomValue(random *rand.Rand) string {
	length := (d.ValueBytes+1)/2 + random.IntN(d.ValueBytes+1)
	return d.text[random.IntN(len(d.text)-length):][:length]
}

// load writes every key once per version, in large transactions.
func load(j *job) {
	client := j.connect(0)
	putsPerTxn := max(1, min(maxPutsPerTxn, meanBytesPerTxn/j.ValueBytes))
	for version := range j.Versions {
		var claimed atomic.Int64
		var writers sync.WaitGroup
		for writer := range txnsInFlight {
			writers.Go(func() {
				random := newRandom(version*txnsInFlight + writer)
				for {
					first := int(claimed.Add(int64(putsPerTxn))) - putsPerTxn
					if first >= j.Keys {
						return
					}
					ops := make([]clientv3.Op, min(putsPerTxn, j.Keys-first))
					for i := range ops {
						index := first + i
						if j.Scattered {
							index = index * stride % j.Keys
						}
						ops[i] = clientv3.OpPut(keyAt(index), j.randomValue(random))
					}
					commitWithRetries(client, ops)
				}
			})
		}
		writers.Wait()
	}
}

// commitWithRetries keeps one request that times out during a write stall from ending a load.
func commitWithRetries(client *clientv3.Client, ops []clientv3.Op) {
	for attempt := 1; ; attempt++ {
		ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
		_, err := client.Txn(ctx).Then(ops...).Commit()
		cancel()
		if err == nil || attempt == 5 {
			check("load the data set", err)
			return
		}
		log.Printf("retrying a transaction of the load: %v", err)
		time.Sleep(time.Second)
	}
}
