apiVersion: v2
name: keysteward
description: Gives Ethereum validator keys to pods, and kubeconfigs to people
type: application
# appVersion is the tag of the image; `make image` also tags the version.
version: 0.13.0
appVersion: dev
kubeVersion: ">= 1.30.0-0"
sources:
  - https://github.com/keysteward/keysteward
