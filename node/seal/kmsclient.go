package seal

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	kmsapi "k8s.io/kms/apis/v2"
)

// kmsMaxResponse is the maximum size of a plugin's response in bytes.
const kmsMaxResponse = 128 << 10

var (
	errKMSRoundTrip = errors.New("KMS plugin decrypts to another value than it encrypted")
	errKMSHealth    = errors.New("KMS plugin is unhealthy")
	errKMSAnswer    = errors.New("KMS plugin violates the protocol")
	errKMSCall      = errors.New("KMS plugin call failed")
	// errKMSRefused says that the plugin was reached, and answered with an error.
	errKMSRefused = fmt.Errorf("%w", errKMSCall)
)

// kmsClient calls a plugin over one connection.
type kmsClient struct {
	api     kmsapi.KeyManagementServiceClient
	timeout time.Duration
}

// dial connects to the KMS plugin, passes a client to the callback, and closes the connection afterwards. Calls are rare, so
// connecting each time is cheap, and it still works after the plugin has restarted.
func (k kmsKEK) dial(use func(kmsClient) error) (err error) {
	conn, err := grpc.NewClient("passthrough:///plugin",
		// There is no TLS, because the file mode of the socket controls access.
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", k.socket)
		}),
		grpc.WithAuthority("localhost"),
		grpc.WithDisableServiceConfig(),
		grpc.WithDisableRetry(),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(kmsMaxResponse)),
	)
	if err != nil {
		return fmt.Errorf("%w: %w", errKMSCall, err)
	}
	defer conn.Close()
	return use(kmsClient{api: kmsapi.NewKeyManagementServiceClient(conn), timeout: k.timeout})
}

// call runs one call to the plugin with a timeout, and shortens the plugin's error text.
func (c kmsClient) call(ctx context.Context, what string, do func(context.Context) error) error {
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	limited, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	err := do(limited)
	if err == nil {
		return nil
	}
	if ctxErr := ctx.Err(); ctxErr != nil {
		return fmt.Errorf("%s: %w: %w", what, errKMSCall, ctxErr)
	}
	if limited.Err() != nil {
		return fmt.Errorf("%s: %w: no answer within %v: %w", what, errKMSCall, c.timeout, limited.Err())
	}
	s := status.Convert(err)
	kind := errKMSRefused
	if s.Code() == codes.Unavailable || s.Code() == codes.DeadlineExceeded {
		kind = errKMSCall
	}
	return fmt.Errorf("%s: %w: %v: %s", what, kind, s.Code(), quote(s.Message()))
}

// quote quotes and shortens a plugin's text.
func quote(text string) string {
	const maxBytes = 200
	if len(text) > maxBytes {
		text = text[:maxBytes]
	}
	return fmt.Sprintf("%q", text)
}

// status returns the plugin's status, which includes its current key ID. It fails if the plugin is unhealthy.
func (c kmsClient) status(ctx context.Context) (answer *kmsapi.StatusResponse, err error) {
	err = c.call(ctx, "status", func(ctx context.Context) (err error) {
		answer, err = c.api.Status(ctx, &kmsapi.StatusRequest{})
		return err
	})
	switch {
	case err != nil:
		return nil, err
	case answer.GetVersion() != "v2" && answer.GetVersion() != "v2beta1":
		return nil, fmt.Errorf("%w: version %s, expected v2", errKMSAnswer, quote(answer.GetVersion()))
	case answer.GetHealthz() != "ok":
		return nil, fmt.Errorf("%w: %s", errKMSHealth, quote(answer.GetHealthz()))
	}
	if err := checkKeyID(answer.GetKeyId()); err != nil {
		return nil, fmt.Errorf("%w: status: %w", errKMSAnswer, err)
	}
	return answer, nil
}

func (c kmsClient) encrypt(ctx context.Context, request *kmsapi.EncryptRequest) (answer *kmsapi.EncryptResponse, err error) {
	err = c.call(ctx, "encrypt", func(ctx context.Context) (err error) {
		answer, err = c.api.Encrypt(ctx, request)
		return err
	})
	if err != nil {
		return nil, err
	}
	if err := checkEncrypted(answer.GetCiphertext(), answer.GetKeyId(), answer.GetAnnotations()); err != nil {
		return nil, fmt.Errorf("%w: %w", errKMSAnswer, err)
	}
	return answer, nil
}

// decrypt asks the plugin to decrypt the random key that protects the root key. The caller clears the result.
func (c kmsClient) decrypt(ctx context.Context, request *kmsapi.DecryptRequest) ([]byte, error) {
	var answer *kmsapi.DecryptResponse
	err := c.call(ctx, "decrypt", func(ctx context.Context) (err error) {
		answer, err = c.api.Decrypt(ctx, request)
		return err
	})
	if err != nil {
		return nil, err
	}
	if n := len(answer.GetPlaintext()); n != KeySize {
		clear(answer.GetPlaintext())
		return nil, fmt.Errorf("%w: key of %d bytes, expected %d", errKMSAnswer, n, KeySize)
	}
	return answer.GetPlaintext(), nil
}
