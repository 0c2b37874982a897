// Package api is the HTTP API of a node, described in openapi.yaml. It combines:
//
//	httpserver  routes, redirects to the leader, held requests (long polls), responses
//	access      authentication and authorization
//	validators  validator keys, allocations and deposits
//	signer      the remote signer, which has its own port
//	clouds      logical clouds
//	operation   health, members, keyring, tokens, audit, backups
//	overview    figures and attention items (alerts), for status and the web page
//	attention   the kinds of those items
//	page, events, signin  the web page, its live updates and its sessions
//	problem, jsonbody, naming  shared parts
//	wire        the types of openapi.yaml, for servers and clients
//	apitest     fakes for tests of the API and its clients
//	servertest  tests of the whole server
//
// DESIGN.md has the reasons for this structure.
package api
