package wire

// ForwardHeader is the request header that says what a follower does with a request for the leader.
// With "true" it fetches the leader's answer, and with "false" it redirects. Without the header,
// the server's --forward-to-leader decides.
const ForwardHeader = "X-Keysteward-Forward"
