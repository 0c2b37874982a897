apiVersion: v2
name: keysteward-validators
description: Validator clients that divide the keys of a shared pool
type: application
version: 0.13.0
appVersion: dev
kubeVersion: ">= 1.30.0-0"
sources:
  - https://github.com/keysteward/keysteward
