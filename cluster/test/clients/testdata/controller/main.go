// Command controller gets validator keys and a kubeconfig: controller URL TOKEN-FILE CA-FILE
package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/keysteward/keysteward/client"
)

func main() {
	if err := run(client.Config{Servers: os.Args[1:2], TokenFile: os.Args[2], CAFile: os.Args[3]}); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(config client.Config) error {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	c, err := client.New(config)
	if err != nil {
		return err
	}
	defer c.Close()
	set, err := c.AllocateKeys(ctx,
		client.AllocateOptions{Namespace: "staking", Pod: "a", PodUID: "uid-a", Keys: 2}, nil)
	if err != nil {
		return err
	}
	defer set.Zero()
	for _, key := range set.Keys {
		fmt.Println(key.Secret.PublicKey())
	}
	kubeconfig, err := c.AwaitKubeconfig(ctx, client.KubeconfigOptions{Project: "shop", Cloud: "web"}, nil)
	if err != nil {
		return err
	}
	return os.WriteFile("kubeconfig", kubeconfig, 0o600)
}
