apiVersion: v2
name: keysteward
description: Assigns Ethereum validator keys to pods, each key to one pod only
type: application
# appVersion is the tag of the image; `make image` also tags the version.
version: 0.9.0
appVersion: dev
kubeVersion: ">= 1.30.0-0"
sources:
  - https://github.com/keysteward/keysteward
