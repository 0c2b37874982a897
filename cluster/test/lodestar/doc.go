// Package lodestar tests the remote signer with the validator client of Lodestar, which runs in
// Node.js with a simulated beacon node. Its test has the build tag e2e (`make e2e`); scripts/tool
// installs the npm packages.
package lodestar
