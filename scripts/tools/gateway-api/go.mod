// Tests use only the CRDs of this module. Nothing imports it, so do not tidy this file.
module github.com/keysteward/keysteward/scripts/tools/gateway-api

go 1.26.0

require sigs.k8s.io/gateway-api v1.6.3
