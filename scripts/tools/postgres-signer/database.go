package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

// connections is the size of Web3Signer's pool.
const connections = 10

const schema = `
create table validators (id int primary key, public_key bytea not null unique, enabled boolean not null);
create table signed_attestations (
	validator_id int not null references validators,
	source_epoch numeric(20) not null, target_epoch numeric(20) not null,
	signing_root bytea, unique (validator_id, target_epoch));
create table signed_blocks (
	validator_id int not null references validators, slot numeric(20), signing_root bytea, unique (validator_id, slot));
create table low_watermarks (
	validator_id int primary key references validators, slot numeric(20),
	source_epoch numeric(20), target_epoch numeric(20));
create table metadata (high_watermark_epoch numeric(20), high_watermark_slot numeric(20));
insert into metadata values (null, null);`

// Statements of a transaction, in this order.
const (
	lockValidator  = `select pg_advisory_xact_lock(1, $1)`
	readEnabled    = `select enabled from validators where id = $1`
	readHighMark   = `select high_watermark_epoch::bigint from metadata`
	readLowMark    = `select source_epoch::bigint, target_epoch::bigint from low_watermarks where validator_id = $1`
	findDoubleVote = `select 1 from signed_attestations where ` +
		`validator_id = $1 and target_epoch = $2 and (signing_root is null or signing_root <> $3)`
	findSurrounding = `select 1 from signed_attestations ` +
		`where validator_id = $1 and source_epoch < $2 and target_epoch > $3 limit 1`
	findSurrounded = `select 1 from signed_attestations ` +
		`where validator_id = $1 and source_epoch > $2 and target_epoch < $3 limit 1`
	findSame = `select 1 from signed_attestations ` +
		`where validator_id = $1 and target_epoch = $2 and signing_root = $3`
	insertBlock = `insert into signed_blocks values ($1, $2, $3) on conflict do nothing`
	insertVote  = `insert into signed_attestations values ($1, $2, $3, $4)`
)

type database struct{ pool *pgxpool.Pool }

// openDatabase creates the tables and a row for each validator.
func openDatabase(ctx context.Context, url string, keys map[string]key) (*database, error) {
	config, err := pgxpool.ParseConfig(url)
	if err != nil {
		return nil, fmt.Errorf("database: %w", err)
	}
	config.MaxConns = connections
	config.MinConns = connections
	pool, err := pgxpool.NewWithConfig(ctx, config)
	if err != nil {
		return nil, fmt.Errorf("database: %w", err)
	}
	if err := fill(ctx, pool, keys); err != nil {
		pool.Close()
		return nil, fmt.Errorf("create tables: %w", err)
	}
	return &database{pool}, nil
}

func fill(ctx context.Context, pool *pgxpool.Pool, keys map[string]key) error {
	if _, err := pool.Exec(ctx, schema); err != nil {
		return err
	}
	var rows [][]any
	for _, k := range keys {
		rows = append(rows, []any{k.validator, k.public, true})
	}
	if _, err := pool.CopyFrom(ctx, pgx.Identifier{"validators"}, []string{"id", "public_key", "enabled"},
		pgx.CopyFromRows(rows)); err != nil {
		return err
	}
	_, err := pool.Exec(ctx, `insert into low_watermarks select id, 0, 0, 0 from validators`)
	if err != nil {
		return err
	}
	// Not the empty tables: PostgreSQL would plan to read them without their indexes, and keep
	// those plans as they grow.
	_, err = pool.Exec(ctx, `vacuum analyze validators, low_watermarks, metadata`)
	return err
}

// allow checks a message against the slashing rules and stores it, in one transaction.
func (d *database) allow(
	ctx context.Context, validator int, decide func(context.Context, *pgx.Conn) (bool, error),
) (allowed bool, err error) {
	conn, err := d.pool.Acquire(ctx)
	if err != nil {
		return false, err
	}
	defer conn.Release()
	// Drivers for Java send BEGIN together with the first statement.
	first := &pgx.Batch{}
	first.Queue("begin isolation level read committed")
	first.Queue(lockValidator, validator)
	if err := conn.SendBatch(ctx, first).Close(); err != nil {
		return false, err
	}
	allowed, err = decide(ctx, conn.Conn())
	end := "commit"
	if err != nil || !allowed {
		end = "rollback"
	}
	_, failed := conn.Exec(ctx, end)
	return allowed, errors.Join(err, failed)
}

func decide(ctx context.Context, conn *pgx.Conn, validator int, source, target int64, root []byte) (bool, error) {
	var enabled bool
	if err := conn.QueryRow(ctx, readEnabled, validator).Scan(&enabled); err != nil || !enabled {
		return false, err
	}
	var high *int64
	if err := conn.QueryRow(ctx, readHighMark).Scan(&high); err != nil || (high != nil && target >= *high) {
		return false, err
	}
	var lowSource, lowTarget int64
	if err := conn.QueryRow(ctx, readLowMark, validator).Scan(&lowSource, &lowTarget); err != nil ||
		source < lowSource ||
		target <= lowTarget {
		return false, err
	}
	for _, q := range []struct {
		statement string
		arguments []any
	}{
		{findDoubleVote, []any{validator, target, root}},
		{findSurrounding, []any{validator, source, target}},
		{findSurrounded, []any{validator, source, target}},
	} {
		if found, err := exists(ctx, conn, q.statement, q.arguments...); err != nil || found {
			return false, err
		}
	}
	if same, err := exists(ctx, conn, findSame, validator, target, root); err != nil || same {
		return same, err
	}
	_, err := conn.Exec(ctx, insertVote, validator, source, target, root)
	return err == nil, err
}

func exists(ctx context.Context, conn *pgx.Conn, statement string, arguments ...any) (bool, error) {
	var one int
	err := conn.QueryRow(ctx, statement, arguments...).Scan(&one)
	if errors.Is(err, pgx.ErrNoRows) {
		return false, nil
	}
	return err == nil, err
}
