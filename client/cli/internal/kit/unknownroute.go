package kit

import "github.com/keysteward/keysteward/client"

// IsUnknownRoute reports whether an error can mean that the servers are too old for a request. The
// status alone would not do, because a gateway answers 404 during an outage.
func IsUnknownRoute(err error) bool {
	return client.IsType(err, client.TypeNotFound) || client.IsType(err, "method-not-allowed")
}
