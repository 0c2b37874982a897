package wire

// A batch lets signer-proxy send several signing requests to the signer's port in one POST, as a
// JSON list of [BatchedRequest]. The answer has one [BatchedAnswer] for each request, in the same
// order.
const (
	SignerBatchPath = "/keysteward/v1/sign"
	// SignerBatchHeader is set in the answers of nodes that accept batches.
	SignerBatchHeader = "Keysteward-Batches"
	// MaxSignerBatch is the maximum number of requests in a batch.
	MaxSignerBatch = 64
)

// SignerGreeting is a query string for /upcheck on the signer's port. It makes the node verify the
// caller's token in advance, before the first signing request arrives. The answer does not reveal
// whether the token is valid.
const SignerGreeting = "verify-token"

// BatchedRequest is one signing request in a batch. It is equivalent to a POST to
// /api/v1/eth2/sign/KEY.
type BatchedRequest struct {
	Key    string `json:"key"`
	Accept string `json:"accept"`
	// Body is omitted if it equals the body of the previous request in the batch.
	Body []byte `json:"body,omitempty"`
}

// BatchedAnswer is the answer that a [BatchedRequest] would have got as a separate request.
type BatchedAnswer struct {
	Status      int    `json:"status"`
	ContentType string `json:"contentType"`
	Body        []byte `json:"body"`
}
