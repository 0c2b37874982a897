package scenarios

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"errors"
	"fmt"
	"os"
	"time"

	"k8s.io/kms/pkg/service"
)

// kmsPlugin is the main function of the process that newKMS starts.
func kmsPlugin(socket, file string) int {
	key, err := os.ReadFile(file)
	if err != nil {
		return 7
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return 7
	}
	aead, err := cipher.NewGCMWithRandomNonce(block)
	if err != nil {
		return 7
	}
	fmt.Fprintln(os.Stderr, "plugin ends:",
		service.NewGRPCService(socket, 10*time.Second, kmsService{aead}).ListenAndServe())
	return 7
}

type kmsService struct{ aead cipher.AEAD }

func (kmsService) Status(context.Context) (*service.StatusResponse, error) {
	return &service.StatusResponse{Version: "v2", Healthz: "ok", KeyID: "key-1"}, nil
}

func (p kmsService) Encrypt(_ context.Context, _ string, data []byte) (*service.EncryptResponse, error) {
	return &service.EncryptResponse{Ciphertext: p.aead.Seal(nil, nil, data, nil), KeyID: "key-1"}, nil
}

func (p kmsService) Decrypt(_ context.Context, _ string, r *service.DecryptRequest) ([]byte, error) {
	data, err := p.aead.Open(nil, nil, r.Ciphertext, nil)
	if err != nil {
		return nil, errors.New("not encrypted here")
	}
	return data, nil
}
