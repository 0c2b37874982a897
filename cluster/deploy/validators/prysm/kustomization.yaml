# The same with Prysm: kubectl apply -k cluster/deploy/validators/prysm
# Set network and beacon node in the patch. It never ran in a pod.
# No pod starts until you name the address that gets the fees of your blocks:
#
#   kubectl -n validators create configmap fee-recipient --from-literal=address=0x…
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: validators
resources:
  - ../base
patches:
  - path: prysm.yaml
# This release has the date of Gloas, but not that of Heze, which reaches Hoodi on 12 January 2027.
# From then on it misses every duty there: name a later one (docs/validators/forks.md).
images:
  - {name: prysm-validator, newName: offchainlabs/prysm-validator, newTag: v7.5.0}
