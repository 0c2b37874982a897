package main

import (
	"bufio"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
)

var errSignature = errors.New("no signature")

// signerConn asks for one signature after the other. It needs less processor time than an
// http.Client, since clients run on the signer's cores here.
type signerConn struct {
	net.Conn

	in      *bufio.Reader
	request []byte
}

func dialSigner(ctx context.Context, address string) (*signerConn, error) {
	var d net.Dialer
	c, err := d.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, fmt.Errorf("connect to a signer: %w", err)
	}
	return &signerConn{Conn: c, in: bufio.NewReader(c)}, nil
}

// basicAuth returns the value of an Authorization header.
func basicAuth(user, password string) string {
	return "Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+password))
}

func (c *signerConn) sign(d duty) error {
	c.request = fmt.Appendf(c.request[:0], "POST /api/v1/eth2/sign/%s HTTP/1.1\r\nHost: signer\r\nContent-Type: application/json\r\n"+
		"Accept: application/json\r\nAuthorization: %s\r\nContent-Length: %d\r\n\r\n%s", d.pubkey, d.authorization, len(d.message), d.message)
	if _, err := c.Write(c.request); err != nil {
		return fmt.Errorf("ask the signer: %w", err)
	}
	resp, err := http.ReadResponse(c.in, nil)
	if err != nil {
		return fmt.Errorf("ask the signer: %w", err)
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%w: %s: %s", errSignature, resp.Status, answer)
	}
	return err
}
