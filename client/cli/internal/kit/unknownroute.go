package kit

import "github.com/keysteward/keysteward/client"

// IsUnknownRoute reports whether an error can mean that the servers are too old for a request. It
// checks the problem type and not the HTTP status, because a gateway can also answer 404 during an
// outage.
func IsUnknownRoute(err error) bool {
	return client.IsType(err, client.TypeNotFound) || client.IsType(err, "method-not-allowed")
}

// TypeInvalidField is the problem type with which a server rejects an unknown field of a request.
const TypeInvalidField = "invalid-field"
