# The same with Lighthouse: kubectl apply -k cluster/deploy/validators/lighthouse
# Set network and beacon node in the patch. It was never tested with a network.
# No pod starts until you name the address that gets the fees of your blocks:
#
#   kubectl -n validators create configmap fee-recipient --from-literal=address=0x…
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: validators
resources:
  - ../base
patches:
  - path: lighthouse.yaml
# This release has the date of Gloas, but not that of Heze, which reaches Hoodi on 12 January 2027.
# From then on it misses every duty there: name a later one (docs/validators/forks.md).
images:
  - {name: sigp/lighthouse, newTag: v9.0.0}
