package seal

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"syscall"
	"time"

	"github.com/google/go-tpm/tpm2"
	"github.com/google/go-tpm/tpm2/transport"

	"github.com/keysteward/keysteward/node/sleep"
)

// tpmHeaderBytes is the size of a TPM response's header, and tpmMaxAnswerBytes is the maximum size
// of a response, both in bytes. The header consists of a tag, the total length and a response code.
const (
	tpmHeaderBytes    = 10
	tpmMaxAnswerBytes = 4096
)

var errTPMAnswer = errors.New("invalid TPM response")

// openTPM opens a TPM, and waits if another process is using it. Commands to the TPM are abandoned
// when the context ends.
func openTPM(ctx context.Context, device string) (transport.TPMCloser, error) {
	open := openDevice
	path, socket := strings.CutPrefix(device, "unix:")
	if socket {
		open = openSocket
	}
	retry := sleep.Backoff(time.Millisecond, 100*time.Millisecond)
	for {
		tpm, err := open(ctx, path)
		if !errors.Is(err, syscall.EBUSY) && !errors.Is(err, syscall.EAGAIN) {
			return tpm, err
		}
		if sleep.For(ctx, retry.NextBackOff()) != nil {
			return nil, fmt.Errorf("the TPM is busy: %w", err)
		}
	}
}

func openSocket(ctx context.Context, path string) (transport.TPMCloser, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "unix", path)
	if err != nil {
		return nil, err
	}
	s := &tpmSocket{ctx: ctx, conn: conn}
	s.stop = context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })
	return s, nil
}

// tpmSocket sends raw TPM commands over a stream socket, as the software TPM swtpm expects them.
type tpmSocket struct {
	ctx  context.Context
	conn net.Conn
	stop func() bool
}

// Close implements io.Closer.
func (s *tpmSocket) Close() error {
	s.stop()
	return s.conn.Close()
}

// Send implements transport.TPM.
func (s *tpmSocket) Send(command []byte) ([]byte, error) {
	return retryTPM(s.ctx, func() ([]byte, error) {
		if _, err := s.conn.Write(command); err != nil {
			return nil, err
		}
		answer := make([]byte, tpmHeaderBytes, tpmMaxAnswerBytes)
		if _, err := io.ReadFull(s.conn, answer); err != nil {
			return nil, err
		}
		n := binary.BigEndian.Uint32(answer[2:])
		if n < tpmHeaderBytes || n > tpmMaxAnswerBytes {
			return nil, errTPMAnswer
		}
		answer = answer[:n]
		_, err := io.ReadFull(s.conn, answer[tpmHeaderBytes:])
		return answer, err
	})
}

// retryTPM repeats a command while the TPM is busy.
func retryTPM(ctx context.Context, send func() ([]byte, error)) ([]byte, error) {
	retry := sleep.Backoff(time.Millisecond, time.Second)
	for {
		answer, err := send()
		if err != nil {
			return nil, err
		}
		length := uint32(len(answer)) //nolint:gosec // at most 4 KiB
		if len(answer) < tpmHeaderBytes || binary.BigEndian.Uint32(answer[2:]) != length {
			return nil, errTPMAnswer
		}
		if binary.BigEndian.Uint32(answer[6:]) != uint32(tpm2.TPMRCRetry) {
			return answer, nil
		}
		if err := sleep.For(ctx, retry.NextBackOff()); err != nil {
			return nil, fmt.Errorf("the TPM is busy: %w", err)
		}
	}
}
