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
