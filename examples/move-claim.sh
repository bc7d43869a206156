#!/bin/sh
# Moves the data of a PersistentVolumeClaim to another node. The claim keeps its name, and the old volume is retained.
#   move-claim.sh NAMESPACE CLAIM NODE [IMAGE]
# Needs kubectl. The image needs sh, tar, find, stat, sort and sha256sum.
set -eu
[ $# -ge 3 ] || { echo "usage: $0 NAMESPACE CLAIM NODE [IMAGE]" >&2; exit 2; }
namespace=$1 claim=$2 node=$3 image=${4:-busybox}
k() { kubectl --namespace "$namespace" "$@"; }
fail() { echo "$*" >&2; exit 1; }

reject_users() {
    users=$(k get pods -o jsonpath='{range .items[*].spec.volumes[*]}{.persistentVolumeClaim.claimName}{"\n"}{end}')
    if echo "$users" | grep -qxF "$claim"; then fail "a pod uses the claim $claim: scale its workload to zero first"; fi
}

# The claim's manifest with another name and volume, and without what the cluster has added to it.
claim_as() {
    echo "$original" | kubectl patch --local -f - --type merge -o json -p '{"status": null, "metadata": {
        "name": "'"$1"'", "uid": null, "resourceVersion": null, "annotations": {
            "pv.kubernetes.io/bind-completed": null, "pv.kubernetes.io/bound-by-controller": null,
            "volume.kubernetes.io/selected-node": null}},
        "spec": {"volumeName": '"$2"', "dataSource": null, "dataSourceRef": null}}'
}

start_pod() {   # NAME CLAIM NODE_SELECTOR
    k create -f - <<END
apiVersion: v1
kind: Pod
metadata: {name: "$1"}
spec:
  nodeSelector: {$3}
  tolerations: [{operator: Exists}]
  terminationGracePeriodSeconds: 1
  containers:
    - name: copy
      image: "$image"
      imagePullPolicy: IfNotPresent
      command: [sleep, "86400"]
      securityContext: {runAsUser: 0}
      volumeMounts: [{name: data, mountPath: /data}]
  volumes: [{name: data, persistentVolumeClaim: {claimName: "$2"}}]
END
}

# One checksum of the names, owners, modes and contents in a pod's volume.
checksum() {
    k exec "$1" -- sh -ec 'cd /data; find . -exec stat -c "%N %u %g %a" {} + > /tmp/list
        find . -type f -exec sha256sum {} + >> /tmp/list; sort /tmp/list | sha256sum'
}

set_policy() { k patch pv "$1" -p '{"spec": {"persistentVolumeReclaimPolicy": "'"$2"'"}}'; }

original=$(k get pvc "$claim" -o json)
old=$(k get pvc "$claim" -o jsonpath='{.spec.volumeName}')
[ -n "$old" ] || fail "the claim $claim has no volume yet"
policy=$(k get pv "$old" -o jsonpath='{.spec.persistentVolumeReclaimPolicy}')
k get node "$node" > /dev/null
reject_users

echo "copying $old to $node"
claim_as "$claim-copy" null | k create -f -
trap 'echo "the claim is unchanged; before you retry, run: kubectl -n $namespace delete pod/$claim-from pod/$claim-to pvc/$claim-copy" >&2' EXIT
start_pod "$claim-from" "$claim" ""
start_pod "$claim-to" "$claim-copy" "kubernetes.io/hostname: \"$node\""
k wait --for=condition=Ready "pod/$claim-from" "pod/$claim-to" --timeout=5m
k exec "$claim-from" -- tar -C /data --numeric-owner -cf - . | k exec -i "$claim-to" -- tar -C /data --numeric-owner -xpf -
k exec "$claim-to" -- sync
source=$(checksum "$claim-from")
copy=$(checksum "$claim-to")
[ "$source" = "$copy" ] || fail "the copy differs from the original"
k delete pod "$claim-from" "$claim-to"
reject_users

# Both volumes are retained before any claim is deleted, so an interruption from here on loses no data.
new=$(k get pvc "$claim-copy" -o jsonpath='{.spec.volumeName}')
trap 'echo "interrupted: the data is in the volumes $old and $new; create the claim $claim with one as its volumeName" >&2' EXIT
set_policy "$old" Retain
set_policy "$new" Retain
k delete pvc "$claim" "$claim-copy"
k patch pv "$new" --type merge -p '{"spec": {"claimRef": {"name": "'"$claim"'", "uid": null, "resourceVersion": null}}}'
claim_as "$claim" "\"$new\"" | k create -f -
k wait --for=jsonpath='{.status.phase}'=Bound "pvc/$claim" --timeout=2m
set_policy "$new" "$policy"
trap - EXIT
echo "$claim is now on $node; its old volume $old is retained"
