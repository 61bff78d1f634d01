// The client of the `fleet` benchmark: the load that the API servers of a large Kubernetes cluster put on their store.
//
// Requests start on schedule whether or not earlier ones have finished, and latency counts from the scheduled time.
// The program prints one line when it has loaded the objects. After that, each line on standard input, "NAME SECONDS",
// measures one phase and prints one line of JSON.
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"math/rand"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

var (
	endpoints    = flag.String("endpoints", "", "servers, separated by commas")
	certificates = flag.String("certificates", "", "directory with cert.pem and key.pem")
	rate         = flag.Int("rate", 400, "requests per second")
	podCount     = flag.Int("pods", 10000, "pods of 10 kB")
)

func must[T any](result T, err error) T {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	return result
}

var corpus = func() string {
	random, fields := rand.New(rand.NewSource(1)), strings.Fields("name namespace uid labels annotations containers image ports conditions status")
	var text strings.Builder
	for text.Len() < 8<<20 {
		fmt.Fprintf(&text, `"%s":{"%s":"%x"},`, fields[random.Intn(len(fields))], fields[random.Intn(len(fields))], random.Uint32())
	}
	return text.String()
}()

func value(size int) string {
	start := rand.Intn(len(corpus) - size)
	return corpus[start : start+size]
}

// connect returns a client that balances over all members, as an API server's does.
func connect() *clientv3.Client {
	cert, roots := filepath.Join(*certificates, "cert.pem"), x509.NewCertPool()
	roots.AppendCertsFromPEM(must(os.ReadFile(cert)))
	pair := must(tls.LoadX509KeyPair(cert, filepath.Join(*certificates, "key.pem")))
	return must(clientv3.New(clientv3.Config{Endpoints: strings.Split(*endpoints, ","), Logger: zap.NewNop(),
		TLS: &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{pair}}}))
}

// A resource has its own client, and remembers each object's revision as the watch cache does.
type resource struct {
	client    *clientv3.Client
	prefix    string
	size      int
	revisions []atomic.Int64
}

func newResource(prefix string, count, size int) *resource {
	r := &resource{connect(), prefix, size, make([]atomic.Int64, count)}
	var group sync.WaitGroup
	for worker := range 64 {
		group.Go(func() {
			for i := worker; i < count; i += 64 {
				must(0, r.update(context.Background(), i))
			}
		})
	}
	group.Wait()
	for range 3 {
		go func() {
			for response := range connect().Watch(context.Background(), prefix, clientv3.WithPrefix(), clientv3.WithPrevKV(), clientv3.WithProgressNotify()) {
				must(0, response.Err())
			}
		}()
	}
	return r
}

func (r *resource) key(i int) string {
	return fmt.Sprintf("%snamespace-%03d/object-%07d", r.prefix, i%100, i)
}

func (r *resource) update(ctx context.Context, i int) error {
	for key := r.key(i); ; {
		unchanged := clientv3.Compare(clientv3.ModRevision(key), "=", r.revisions[i].Load())
		response, err := r.client.Txn(ctx).If(unchanged).Then(clientv3.OpPut(key, value(r.size))).Else(clientv3.OpGet(key)).Commit()
		if err != nil {
			return err
		}
		if response.Succeeded {
			r.revisions[i].Store(response.Header.Revision)
			return nil
		}
		r.revisions[i].Store(response.Responses[0].GetResponseRange().Kvs[0].ModRevision)
	}
}

// get ends the program on a stale read.
func (r *resource) get(ctx context.Context, i int) error {
	known := r.revisions[i].Load()
	response, err := r.client.Get(ctx, r.key(i))
	if err == nil && (len(response.Kvs) != 1 || response.Kvs[0].ModRevision < known) {
		must(0, fmt.Errorf("stale read of %s", r.key(i)))
	}
	return err
}

// readAll reads every object, as a starting watch cache does: in pages of 10,000 or, from Kubernetes 1.37, as a stream.
func (r *resource) readAll(streamed bool) {
	ctx, count := context.Background(), 0
	if streamed {
		for chunk := range must(r.client.GetStream(ctx, r.prefix, clientv3.WithPrefix())) {
			must(0, chunk.Err())
			count += len(chunk.Kvs)
		}
	}
	for from, revision, more := r.prefix, int64(0), !streamed; more; {
		page := must(r.client.Get(ctx, from, clientv3.WithRange(clientv3.GetPrefixRangeEnd(r.prefix)), clientv3.WithLimit(10000), clientv3.WithRev(revision)))
		if revision == 0 {
			revision = page.Header.Revision
		}
		from, more, count = string(page.Kvs[len(page.Kvs)-1].Key)+"\x00", page.More, count+len(page.Kvs)
	}
	if count != len(r.revisions) {
		must(0, fmt.Errorf("listed %d of %d", count, len(r.revisions)))
	}
}

type phase struct {
	sync.Mutex
	pending   sync.WaitGroup
	latencies []float64
	failures  int
	// affected counts the requests that failed or took over 250 ms.
	affected int
}

// measure records a failed request with the time that it took, too.
func (p *phase) measure(start time.Time, request func(context.Context) error) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	err := request(ctx)
	p.Lock()
	defer p.Unlock()
	latency := time.Since(start).Seconds() * 1000
	p.latencies = append(p.latencies, latency)
	if err != nil {
		p.failures++
	}
	if err != nil || latency > 250 {
		p.affected++
	}
}

func main() {
	flag.Parse()
	background := context.Background()
	leases, pods, events := newResource("/registry/leases/", 5000, 870), newResource("/registry/pods/", *podCount, 10240), connect()
	eventLease := must(events.Grant(background, 3600)).ID
	request := func(ctx context.Context) error {
		switch choice := rand.Intn(100); {
		case choice < 50:
			return leases.update(ctx, rand.Intn(len(leases.revisions)))
		case choice < 60:
			return pods.update(ctx, rand.Intn(*podCount))
		case choice < 70:
			key := fmt.Sprintf("/registry/events/%x", rand.Uint64())
			_, err := events.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(key), "=", 0)).Then(clientv3.OpPut(key, value(600), clientv3.WithLease(eventLease))).Commit()
			return err
		case choice < 85:
			return leases.get(ctx, rand.Intn(len(leases.revisions)))
		}
		return pods.get(ctx, rand.Intn(*podCount))
	}
	// Work that runs once beside the load, in the phase of its name.
	jobs := map[string]func(){
		"relist": func() {
			for range 3 {
				pods.readAll(false)
			}
		},
		"stream": func() {
			for range 3 {
				pods.readAll(true)
			}
		},
		"snapshot": func() { must(io.Copy(io.Discard, must(events.Snapshot(background)))) },
		"compact":  func() { must(events.Compact(background, must(events.Get(background, "none")).Header.Revision-2000)) },
	}
	fmt.Println("{}")
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var name string
		var seconds, jobSeconds float64
		must(fmt.Sscan(lines.Text(), &name, &seconds))
		begin := time.Now()
		p := &phase{}
		end := begin.Add(time.Duration(seconds * float64(time.Second)))
		if job := jobs[name]; job != nil {
			p.pending.Go(func() { job(); jobSeconds = time.Since(begin).Seconds() })
		}
		if name == "capacity" {
			for range 500 {
				p.pending.Go(func() {
					for time.Now().Before(end) {
						p.measure(time.Now(), request)
					}
				})
			}
		} else {
			for due := begin; due.Before(end); due = due.Add(time.Duration(rand.ExpFloat64() * float64(time.Second) / float64(*rate))) {
				time.Sleep(time.Until(due))
				p.pending.Go(func() { p.measure(due, request) })
			}
		}
		p.pending.Wait()
		slices.Sort(p.latencies)
		n := len(p.latencies)
		json.NewEncoder(os.Stdout).Encode(map[string]any{"requests": n, "perSecond": float64(n-p.failures) / seconds, "failures": p.failures, "affected": p.affected,
			"p50": p.latencies[n/2], "p99": p.latencies[n*99/100], "max": p.latencies[n-1], "jobSeconds": jobSeconds})
	}
}
