package main

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
)

// unprivilegedID is the user and group ID of "nobody": PostgreSQL refuses to run as root.
const unprivilegedID = 65534

// postgresSigner is a signer whose slashing protection is in PostgreSQL. The database has default
// settings (which include synchronous commits), and is on the same disk as Keysteward's nodes.
type postgresSigner struct {
	address   string
	dir       string
	processes []*exec.Cmd // in the order in which they started
}

// startPostgresSigner starts PostgreSQL and the signer, with the keys that secretBytes returns.
func startPostgresSigner(ctx context.Context, b *bench, keys int) (*postgresSigner, error) {
	signerProgram, err := buildTool(ctx, b.tool, "postgres-signer")
	if err != nil {
		return nil, err
	}
	postgresBin, err := buildTool(ctx, b.postgresql, "PostgreSQL")
	if err != nil {
		return nil, err
	}
	addresses, err := freeAddresses(ctx, 1)
	if err != nil {
		return nil, err
	}
	// PostgreSQL gets a temporary folder of its own, because the unprivileged user cannot enter the
	// benchmark's folder.
	p := &postgresSigner{address: addresses[0]}
	p.dir, err = os.MkdirTemp("", "keysteward-postgresql-")
	if err != nil {
		return nil, fmt.Errorf("folder of PostgreSQL: %w", err)
	}
	if err := p.start(ctx, postgresBin, signerProgram, keys); err != nil {
		p.stop()
		return nil, err
	}
	return p, nil
}

func (p *postgresSigner) start(ctx context.Context, postgresBin, signerProgram string, keys int) error {
	data := filepath.Join(p.dir, "data")
	secrets := filepath.Join(p.dir, "secrets")
	var all []byte
	for i := range keys {
		all = append(all, secretBytes(i)...)
	}
	if err := os.WriteFile(secrets, all, 0o600); err != nil {
		return fmt.Errorf("secrets of the compared signer: %w", err)
	}
	server := func(name string, arguments ...string) *exec.Cmd {
		cmd := exec.Command(filepath.Join(postgresBin, name), arguments...) //nolint:gosec,noctx // stopped by stop
		cmd.Dir = p.dir
		cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
		if os.Geteuid() == 0 {
			cmd.SysProcAttr.Credential = &syscall.Credential{Uid: unprivilegedID, Gid: unprivilegedID}
		}
		return cmd
	}
	if os.Geteuid() == 0 {
		if err := os.Chown(p.dir, unprivilegedID, unprivilegedID); err != nil {
			return fmt.Errorf("folder of PostgreSQL: %w", err)
		}
	}
	if out, err := server(
		"initdb", "--pgdata", data, "--username", "bench", "--auth", "trust", "--encoding", "UTF8", "--no-locale",
	).CombinedOutput(); err != nil {
		return fmt.Errorf("initdb: %w: %s", err, out)
	}
	if err := p.run(server("postgres", "-D", data, "-k", p.dir, "-h", "")); err != nil {
		return err
	}
	if err := poll(ctx, startTimeout, func() bool {
		return server("pg_isready", "--host", p.dir).Run() == nil
	}); err != nil {
		return fmt.Errorf("start PostgreSQL: %w", err)
	}
	//nolint:gosec,noctx // our own program, stopped by stop
	signer := exec.Command(signerProgram, p.address, secrets, "host="+p.dir+" user=bench dbname=postgres")
	signer.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := p.run(signer); err != nil {
		return err
	}
	if err := poll(ctx, startTimeout, func() bool { return p.answers(ctx) }); err != nil {
		return fmt.Errorf("start the signer with PostgreSQL: %w", err)
	}
	return nil
}

func (p *postgresSigner) answers(ctx context.Context) bool {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+p.address+"/upcheck", nil)
	if err != nil {
		return false
	}
	resp, err := http.DefaultClient.Do(req)
	return err == nil && resp.Body.Close() == nil
}

func (p *postgresSigner) run(cmd *exec.Cmd) error {
	cmd.Stderr = os.Stderr
	if filepath.Base(cmd.Path) == "postgres" {
		cmd.Stderr = nil // Discard PostgreSQL's log.
	}
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("start %s: %w", cmd.Path, err)
	}
	p.processes = append(p.processes, cmd)
	return nil
}

func (p *postgresSigner) stop() {
	for i := len(p.processes) - 1; i >= 0; i-- {
		_ = p.processes[i].Process.Signal(os.Interrupt) // PostgreSQL: fast shutdown
		_ = p.processes[i].Wait()
	}
	_ = os.RemoveAll(p.dir)
}
