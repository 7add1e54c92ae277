// go-redis 5, which Debian has, as a Cluster or Sentinel client. See smart_scenario.py.
package main

import (
	"bufio"
	"fmt"
	"os"
	"strings"
	"sync"

	"gopkg.in/redis.v5"
)

var client interface {
	redis.Cmdable
	Publish(channel, message string) *redis.IntCmd
	TxPipelined(func(*redis.Pipeline) error) ([]redis.Cmder, error)
}

func connect(mode string, ports []string) error {
	var seeds []string
	for _, port := range ports {
		seeds = append(seeds, "127.0.0.1:"+port)
	}
	if mode == "cluster" {
		client = redis.NewClusterClient(&redis.ClusterOptions{Addrs: seeds})
	} else {
		client = redis.NewFailoverClient(&redis.FailoverOptions{MasterName: "mymaster", SentinelAddrs: seeds})
	}
	return client.Echo("up").Err()
}

func scan(pattern string) (keys []string, err error) {
	var lock sync.Mutex
	scanNode := func(node *redis.Client) error {
		lock.Lock()
		defer lock.Unlock()
		found := node.Scan(0, pattern, 100).Iterator()
		for found.Next() {
			keys = append(keys, found.Val())
		}
		return found.Err()
	}
	cluster, isCluster := client.(*redis.ClusterClient)
	if !isCluster {
		err = scanNode(client.(*redis.Client))
		return keys, err
	}
	// This version cannot parse the reply to COMMAND of Redis 6 or later. So it has no slot map and no
	// ForEachMaster, and knows the primaries only from redirections.
	err = cluster.ForEachNode(func(node *redis.Client) error {
		if node.Echo("up").Err() != nil {
			return nil
		}
		return scanNode(node)
	})
	return keys, err
}

func incrementAll(run func(func(*redis.Pipeline) error) ([]redis.Cmder, error), keys []string) (values []string, err error) {
	commands, err := run(func(batch *redis.Pipeline) error {
		for _, key := range keys {
			batch.Incr(key)
		}
		return nil
	})
	for _, command := range commands {
		values = append(values, fmt.Sprint(command.(*redis.IntCmd).Val()))
	}
	return values, err
}

func receive(channel string) ([]string, error) {
	subscriber, err := client.(*redis.Client).Subscribe(channel)
	if err != nil {
		return nil, err
	}
	defer subscriber.Close()
	message, err := subscriber.ReceiveMessage()
	if err != nil {
		return nil, err
	}
	return []string{message.Payload}, nil
}

func one(value interface{}, err error) ([]string, error) {
	if err == redis.Nil {
		return nil, nil
	}
	return []string{fmt.Sprint(value)}, err
}

func answer(name string, words []string) ([]string, error) {
	switch name {
	case "connect":
		return nil, connect(os.Args[1], os.Args[2:])
	case "set":
		return one(client.Set(words[0], words[1], 0).Result())
	case "get":
		return one(client.Get(words[0]).Result())
	case "scan":
		return scan(words[0])
	case "pipeline":
		return incrementAll(client.Pipelined, words)
	case "multi":
		return incrementAll(client.TxPipelined, words)
	case "script":
		return one(client.Eval("return redis.call('INCR', KEYS[1])", words).Result())
	case "publish":
		return one(client.Publish(words[0], words[1]).Result())
	case "receive":
		return receive(words[0])
	}
	panic(name)
}

func main() {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		words := strings.Fields(lines.Text())
		if result, err := answer(words[0], words[1:]); err != nil {
			fmt.Println("error", err)
		} else {
			fmt.Println("ok", strings.Join(result, " "))
		}
	}
}
