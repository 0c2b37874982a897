package wire

// Between signer-proxy and the signer's port: several signing requests in one POST, as a JSON list of [BatchedRequest].
// The answer lists a [BatchedAnswer] for each, in the same order.
const (
	SignerBatchPath = "/keysteward/v1/sign"
	// SignerBatchHeader is in the answers of nodes that have that path.
	SignerBatchHeader = "Keysteward-Batches"
	// MaxSignerBatch is the largest number of requests.
	MaxSignerBatch = 64
)

// BatchedRequest stands for a POST to /api/v1/eth2/sign/KEY.
type BatchedRequest struct {
	Key    string `json:"key"`
	Accept string `json:"accept"`
	Body   []byte `json:"body"`
}

// BatchedAnswer is what that request would have been answered.
type BatchedAnswer struct {
	Status      int    `json:"status"`
	ContentType string `json:"contentType"`
	Body        []byte `json:"body"`
}
