package pqcache

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/keysteward/keysteward/fsm/fsmpb"
	"github.com/keysteward/keysteward/node"
	"github.com/keysteward/keysteward/node/link"
)

// askTimeout is how long a member may take to say which caches it has.
const askTimeout = 3 * time.Second

// Copies says where a cache is. A member that does not answer counts as having none.
type Copies struct {
	File

	// Members counts the members that have the cache, also this one and those without a vote.
	Members     int
	HasMajority bool
	// holders has the other members among them.
	holders []node.Peer
}

// Locate asks all members which of the caches they have, and urges them to fetch the others.
func (s *Store) Locate(ctx context.Context, files []File) ([]Copies, error) {
	return s.locate(ctx, files, true), ctx.Err()
}

// WithoutMajority returns those of the keys whose two caches are not on a majority of the voters.
func (s *Store) WithoutMajority(ctx context.Context, keys []*fsmpb.PQKey) (lacking []*fsmpb.PQKey, err error) {
	var files []File
	for _, k := range keys {
		files = append(files, FilesOf(k)...)
	}
	located, err := s.Locate(ctx, files)
	if err != nil {
		return nil, err
	}
	isShort := make(map[*fsmpb.PQKey]bool)
	for _, c := range located {
		isShort[c.Key] = isShort[c.Key] || !c.HasMajority
	}
	for _, k := range keys {
		if k.GetTrees() == nil || isShort[k] {
			lacking = append(lacking, k)
		}
	}
	return lacking, nil
}

func (s *Store) locate(ctx context.Context, files []File, urgent bool) []Copies {
	status := s.cfg.Node.Status()
	peers := status.Peers
	if s.cfg.Members == nil {
		peers = []node.Peer{{ID: status.NodeID, Voter: true}}
	}
	answers := make([][]bool, len(peers))
	voters := 0
	var asking sync.WaitGroup
	for i, p := range peers {
		if p.Voter {
			voters++
		}
		if p.ID == status.NodeID {
			answers[i] = s.inventory(files, urgent)
		} else {
			asking.Go(func() { answers[i] = s.ask(ctx, p, files, urgent) })
		}
	}
	asking.Wait()
	located := make([]Copies, len(files))
	for n, f := range files {
		c, votes := Copies{File: f}, 0
		for i, p := range peers {
			if n >= len(answers[i]) || !answers[i][n] {
				continue
			}
			c.Members++
			if p.Voter {
				votes++
			}
			if p.ID != status.NodeID {
				c.holders = append(c.holders, p)
			}
		}
		c.HasMajority = votes > voters/2
		located[n] = c
	}
	return located
}

// inventory reports for each cache whether this member has it.
func (s *Store) inventory(files []File, urgent bool) []bool {
	present := make([]bool, len(files))
	for i, f := range files {
		present[i] = s.has(f)
	}
	if urgent && slices.Contains(present, false) {
		s.repairSoon()
	}
	return present
}

// ask returns another member's inventory, which is shorter if that member stops answering.
func (s *Store) ask(ctx context.Context, p node.Peer, files []File, urgent bool) (present []bool) {
	client := &http.Client{
		Transport: s.cfg.Members, Timeout: askTimeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	for batch := range slices.Chunk(files, maxAsked) {
		var part []bool
		answer, err := link.Post(ctx, client, p.Raft, inventoryPath, encodeQuestion(p, batch, urgent), maxQuestion)
		if err != nil || json.Unmarshal(answer, &part) != nil || len(part) != len(batch) {
			s.log.Debug("no list of caches from member", "member", p.ID, "error", err)
			break
		}
		present = append(present, part...)
	}
	return present
}

func encodeQuestion(p node.Peer, files []File, urgent bool) []byte {
	q := question{Member: p.ID, Urgent: urgent}
	for _, f := range files {
		q.Caches = append(q.Caches, asked{f, f.Key.GetParameter()})
	}
	encoded, _ := json.Marshal(q) //nolint:errchkjson // only bytes and numbers
	return encoded
}
