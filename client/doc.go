// Package client calls the API of a Keysteward cluster: it finds the leader, repeats requests, and
// decrypts secrets.
//
// Create one [Client] with [New], and share it between goroutines:
//
//	c, err := client.New(client.Config{
//		Servers: []string{"https://node-1:8200"}, TokenFile: "token", CAFile: "ca.pem",
//	})
//	if err != nil {
//		return err
//	}
//	defer c.Close()
//
// [Client.AllocateKeys] waits for the validator keys of a pod, and decrypts them. Give each running
// validator its own pod name and UID: callers with the same name and UID get the same keys, and can
// be slashed.
//
//	pod := client.AllocateOptions{Namespace: "default", Pod: "validator-0", PodUID: uid, Keys: 2}
//	set, err := c.AllocateKeys(ctx, pod, nil)
//
// [Client.AwaitKubeconfig] waits for the kubeconfig of a logical cloud's user:
//
//	cloud := client.KubeconfigOptions{Project: "shop", Cloud: "web"}
//	kubeconfig, err := c.AwaitKubeconfig(ctx, cloud, nil)
//
// [Client.Follow] tells a controller when to read the state again.
//
// A server's refusal is a [Problem]: use [IsType] to test its type. The types of requests and
// answers are in package [wire].
//
// The package builds for Linux, macOS and Windows, also with CGO_ENABLED=0. Only signing with a
// received key needs cgo.
//
// # Trust
//
// Requests go only to members: the servers in Config.Servers, and those that one of these servers
// lists in GET /v1/cluster. A redirect to any other origin, or from https to http, is rejected with
// ErrRedirect before anything is sent there. Connections use TLS 1.3, or TLS 1.2 with forward
// secrecy and AEAD. They trust the CAs of Config.CAFile, or else the system's CAs. Plain http is
// accepted for loopback addresses only. The proxy settings of the environment are ignored.
//
// # Retries
//
// Most requests are idempotent. For example, a repeated POST of an allocation continues the pod's
// pending request, a DELETE carries the fencing token of the allocation that it releases, and a PUT
// of the same seed changes nothing. So the client repeats them after a lost connection, a 503 or an
// unknown outcome, until the call times out. If the outcome is still unknown then, the error wraps
// ErrOutcomeUnknown. The few methods that are not idempotent say how they handle a lost answer.
//
// # Checks
//
// Secrets are encrypted with HPKE to a key that AllocateKeys generates for one call. They are bound
// to the requested cluster, pod and UID, so the answer to another request cannot be decrypted. If
// the decrypted keys, their order or their fencing token differ from the public part of the answer,
// the error wraps ErrAnswer.
package client
