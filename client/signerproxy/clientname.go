package signerproxy

import "strings"

// A client's name is part of the pod's reports, and the servers choose their advice by it.
const (
	lighthouseName = "Lighthouse"
	tekuName       = "Teku"
)

// clientsByAgent has the validator clients by the product in the User-Agent of their signing
// requests. Most send the default of their language or library, which no other client uses.
// Lighthouse sends none.
var clientsByAgent = map[string]string{
	"Go-http-client":   "Prysm",
	"Grandine":         "Grandine",
	"Java-http-client": tekuName,
	"io.serenita.vero": "Vero",
	"nim-presto":       "Nimbus",
	"node":             "Lodestar",
}

// clientOfAgent returns the name of the validator client that sends this User-Agent, or "".
func clientOfAgent(agent string) string {
	product, _, _ := strings.Cut(agent, "/")
	return clientsByAgent[product]
}
