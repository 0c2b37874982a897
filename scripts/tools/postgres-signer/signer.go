package main

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"io"
	"net/http"
	"strings"

	"github.com/jackc/pgx/v5"
)

// workers is the number of requests that Web3Signer handles at the same time.
const workers = 20

type signer struct {
	keys    map[string]key
	db      *database
	workers chan struct{}
}

func newSigner(keys map[string]key, db *database) *signer {
	return &signer{keys: keys, db: db, workers: make(chan struct{}, workers)}
}

// sign signs before the database decides, as Web3Signer does.
func (s *signer) sign(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	k, known := s.keys[strings.ToLower(r.PathValue("identifier"))]
	if !known {
		http.Error(w, "unknown key", http.StatusNotFound)
		return
	}
	message, err := parse(body)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	s.workers <- struct{}{}
	defer func() { <-s.workers }()
	root := sha256.Sum256(body) // other messages are signed at the same cost, but not validly
	allowed := true
	if message.Type == "ATTESTATION" {
		root = message.signingRoot()
	}
	signature := k.sign(root)
	switch message.Type {
	case "ATTESTATION":
		allowed, err = s.db.allow(r.Context(), k.validator, func(ctx context.Context, conn *pgx.Conn) (bool, error) {
			return decide(ctx, conn, k.validator, int64(message.Attestation.Source.Epoch),
				int64(message.Attestation.Target.Epoch), root[:])
		})
	case "BLOCK_V2":
		allowed, err = s.db.allow(r.Context(), k.validator, func(ctx context.Context, conn *pgx.Conn) (bool, error) {
			done, err := conn.Exec(ctx, insertBlock, k.validator, int64(message.Block.Header.Slot), root[:])
			return done.RowsAffected() == 1, err
		})
	}
	switch {
	case err != nil:
		http.Error(w, err.Error(), http.StatusInternalServerError)
	case !allowed:
		http.Error(w, "slashable", http.StatusPreconditionFailed)
	default:
		w.Header().Set("Content-Type", "application/json; charset=utf-8")
		_ = json.NewEncoder(w).Encode(map[string]string{"signature": "0x" + hex.EncodeToString(signature)})
	}
}
