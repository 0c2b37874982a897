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
images:
  - {name: prysm-validator, newName: offchainlabs/prysm-validator, newTag: v7.3.2}
