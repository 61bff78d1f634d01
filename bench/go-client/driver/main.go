// Drives etcd's Go client for the `clients` benchmark. benchmarks/clients/driver.mjs describes the protocol.
package main

import (
	"bufio"
	"context"
	"crypto/rand"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	number := func(i int) uint64 { return must(strconv.ParseUint(os.Args[i], 10, 64)) }
	endpoints, member, name := strings.Split(os.Args[1], ","), number(2), os.Args[3]
	value, ttl, timeout := make([]byte, number(4)), int64(number(5)), time.Duration(number(6))*time.Second
	rand.Read(value)

	client := must(clientv3.New(clientv3.Config{Endpoints: endpoints, DialTimeout: time.Minute, Logger: zap.NewNop()}))
	lease := must(client.Grant(context.Background(), ttl)).ID
	keepAlive(client, lease, member)
	must(client.Put(context.Background(), name+"/lease", "held", clientv3.WithLease(lease)))
	watch(client, member)
	fmt.Println("ready")

	for commands := bufio.NewScanner(os.Stdin); commands.Scan(); {
		go func(command string) {
			ctx, cancel := context.WithTimeout(context.Background(), timeout)
			defer cancel()
			var err error
			if command == "put" {
				_, err = client.Put(ctx, name+"/value", string(value))
			} else {
				_, err = client.Get(ctx, name+"/value")
			}
			if err == nil {
				fmt.Println("ok")
			} else {
				fmt.Printf("failed %s: %q\n", command, err)
			}
		}(commands.Text())
	}
}

func keepAlive(client *clientv3.Client, id clientv3.LeaseID, member uint64) {
	for {
		lessor := clientv3.NewLease(client)
		renewals := must(lessor.KeepAlive(context.Background(), id))
		if (<-renewals).MemberId == member {
			go func() {
				for range renewals {
				}
				fmt.Println("ended keep-alive: the channel was closed")
			}()
			return
		}
		lessor.Close()
	}
}

func watch(client *clientv3.Client, member uint64) {
	for {
		watcher := clientv3.NewWatcher(client)
		responses := watcher.Watch(context.Background(), "events", clientv3.WithCreatedNotify())
		if (<-responses).Header.MemberId == member {
			go func() {
				var err error
				for response := range responses {
					err = response.Err()
					for _, event := range response.Events {
						fmt.Printf("event %s\n", event.Kv.Value)
					}
				}
				fmt.Println("ended watch:", err)
			}()
			return
		}
		watcher.Close()
	}
}
