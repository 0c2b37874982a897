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

// SignerGreeting is a query of /upcheck at the signer's port. The node then verifies the caller's token ahead of its signing
// requests, and does not tell the result.
const SignerGreeting = "verify-token"

// BatchedRequest stands for a POST to /api/v1/eth2/sign/KEY.
type BatchedRequest struct {
	Key    string `json:"key"`
	Accept string `json:"accept"`
	// Body is omitted if it equals the body of the previous request in the batch.
	Body []byte `json:"body,omitempty"`
}

// BatchedAnswer is what that request would have been answered.
type BatchedAnswer struct {
	Status      int    `json:"status"`
	ContentType string `json:"contentType"`
	Body        []byte `json:"body"`
}
