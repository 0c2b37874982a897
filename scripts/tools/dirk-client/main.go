// Command dirk-client asks a running Dirk for attestations, so that benchmarks can compare the
// cluster with it.
//
//	dirk-client ADDRESS FOLDER
//
// FOLDER has ca.crt, client.crt and client.key. Each line of standard input is a [load] in JSON,
// and is answered by a [result].
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	pb "github.com/wealdtech/eth2-signer-api/pb/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
)

func main() {
	if len(os.Args) != 3 {
		fmt.Fprintln(os.Stderr, "usage: dirk-client ADDRESS FOLDER")
		os.Exit(2)
	}
	if err := run(context.Background(), os.Args[1], os.Args[2]); err != nil {
		fmt.Fprintln(os.Stderr, "dirk-client:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, address, folder string) error {
	conn, err := connect(address, folder)
	if err != nil {
		return err
	}
	defer conn.Close()
	in := json.NewDecoder(os.Stdin)
	out := json.NewEncoder(os.Stdout)
	for {
		var l load
		err := in.Decode(&l)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("read a load: %w", err)
		}
		r, err := l.run(ctx, pb.NewSignerClient(conn))
		if err != nil {
			return err
		}
		if err := out.Encode(r); err != nil {
			return fmt.Errorf("write a result: %w", err)
		}
	}
}

func connect(address, folder string) (*grpc.ClientConn, error) {
	pair, err := tls.LoadX509KeyPair(filepath.Join(folder, "client.crt"), filepath.Join(folder, "client.key"))
	if err != nil {
		return nil, fmt.Errorf("client certificate: %w", err)
	}
	authority, err := os.ReadFile(filepath.Join(folder, "ca.crt"))
	if err != nil {
		return nil, fmt.Errorf("certificate authority: %w", err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(authority)
	secure := &tls.Config{MinVersion: tls.VersionTLS13, RootCAs: roots, Certificates: []tls.Certificate{pair}}
	return grpc.NewClient(address, grpc.WithTransportCredentials(credentials.NewTLS(secure)), grpc.WithNoProxy())
}
