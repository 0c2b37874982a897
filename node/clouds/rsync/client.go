package rsync

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	etcd "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

const (
	callTimeout = 15 * time.Second
	dialTimeout = 3 * time.Second
	maxResponse = 64 << 20

	methodInstall   = "/installapp/InstallApp"
	methodUninstall = "/installapp/UninstallApp"
)

// errRejected means that rsync responded, but refused to queue an AppContext.
var errRejected = errors.New("rsync rejects it")

// Client is a connection to rsync, EMCO's deployment service, and to one member of the etcd from
// which rsync reads its work (AppContexts). After an error, the caller should dial again, which
// finds a working member and renews etcd's token.
type Client struct {
	rsync, etcd *grpc.ClientConn
	token       string
}

// Dial connects, and returns an error unless both servers respond.
func Dial(ctx context.Context, config *Config, options ...grpc.DialOption) (c *Client, err error) {
	c = &Client{}
	c.rsync, err = dial(config.Address, config.TLS, options)
	if err != nil {
		return nil, err
	}
	for _, endpoint := range config.EtcdEndpoints {
		c.etcd, err = dial(endpoint, config.EtcdTLS, options)
		if err != nil {
			break
		}
		err = c.logIn(ctx, config)
		if err == nil {
			break
		}
		_ = c.etcd.Close()
	}
	if err == nil {
		err = c.Ping(ctx)
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

func dial(address string, t *TLS, options []grpc.DialOption) (*grpc.ClientConn, error) {
	config, err := t.config()
	if err != nil {
		return nil, err
	}
	transport := insecure.NewCredentials()
	if config != nil {
		transport = credentials.NewTLS(config)
	}
	// Use a plain TCP dialer. gRPC's own dialer would use proxies, and would mistake a host named
	// "unix" for a Unix socket.
	tcp := func(ctx context.Context, _ string) (net.Conn, error) {
		return (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, "tcp", address)
	}
	options = append(slices.Clone(options),
		grpc.WithTransportCredentials(transport),
		grpc.WithContextDialer(tcp),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxResponse)),
	)
	return grpc.NewClient(scheme+address, options...)
}

const scheme = "passthrough:///"

// callError adds the server's name and address to the error of a call. It returns nil if err is
// nil.
func callError(what string, conn *grpc.ClientConn, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s at %s: %.300q",
		what, strings.TrimPrefix(conn.Target(), scheme), status.Convert(err).Message())
}

func (c *Client) logIn(ctx context.Context, config *Config) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if config.EtcdUser != "" {
		response, err := etcd.NewAuthClient(c.etcd).Authenticate(ctx,
			&etcd.AuthenticateRequest{Name: config.EtcdUser, Password: config.EtcdPassword})
		// FailedPrecondition means that etcd's authentication is turned off.
		if err != nil && status.Code(err) != codes.FailedPrecondition {
			return callError("etcd", c.etcd, err)
		}
		c.token = response.GetToken()
	}
	_, err := c.txn(ctx, &etcd.TxnRequest{
		Success: []*etcd.RequestOp{getOp(ownKeys), getOp(contextKeys), getOp(activeKeys)},
	})
	return err
}

// Ping returns an error unless a gRPC server responds at rsync's address.
func (c *Client) Ping(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	err := c.rsync.Invoke(ctx, "/grpc.health.v1.Health/Check", &wrapperspb.StringValue{}, &wrapperspb.Int32Value{})
	if status.Code(err) == codes.Unimplemented {
		return nil
	}
	return callError("rsync", c.rsync, err)
}

// call asks rsync to queue an AppContext. Instead of rsync's own message types it uses protobuf's
// wrapper types, which are encoded like the first field of each of those messages.
func (c *Client) call(ctx context.Context, method, id string) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	var queued wrapperspb.BoolValue
	err := c.rsync.Invoke(ctx, method, wrapperspb.String(id), &queued)
	notQueued := err == nil && !queued.GetValue()
	if status.Code(err) == codes.Unknown || notQueued {
		return fmt.Errorf("%w (%.200q): check that it uses this etcd", errRejected, status.Convert(err).Message())
	}
	return callError("rsync", c.rsync, err)
}

func (c *Client) txn(ctx context.Context, request *etcd.TxnRequest) (*etcd.TxnResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if c.token != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, "token", c.token)
	}
	response, err := etcd.NewKVClient(c.etcd).Txn(ctx, request)
	return response, callError("etcd", c.etcd, err)
}

// Close closes the connections.
func (c *Client) Close() {
	_ = c.rsync.Close()
	if c.etcd != nil {
		_ = c.etcd.Close()
	}
}
