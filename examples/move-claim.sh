#!/bin/sh
# Moves the data of a PersistentVolumeClaim to another node. The claim keeps its name, and the old volume is retained.
#   move-claim.sh NAMESPACE CLAIM NODE [IMAGE]
# Needs kubectl. The image needs BusyBox, or GNU's tools. START_TIMEOUT limits the wait for the two pods that copy.
# shellcheck disable=SC2016 # kubectl and the pods expand these variables
set -eu
[ $# -ge 3 ] || { echo "usage: $0 NAMESPACE CLAIM NODE [IMAGE]" >&2; exit 2; }
namespace=$1 claim=$2 node=$3 image=${4:-busybox}
k() { kubectl --namespace "$namespace" "$@"; }
fail() { echo "$*" >&2; exit 1; }

users() {   # FIELD_SELECTOR
    k get pods --field-selector "$1" -o go-template='{{range $pod := .items}}{{range .spec.volumes}}
        {{- with .persistentVolumeClaim}}{{if eq .claimName "'"$claim"'"}}{{$pod.metadata.name}} {{end}}{{end}}{{end}}{{end}}'
}

reject_users() {
    active=$(users status.phase!=Succeeded,status.phase!=Failed)
    [ -n "$active" ] || return 0
    problem="a pod uses the claim $claim (${active% })"
    workload=$(k get pod "${active%% *}" -o jsonpath='{.metadata.ownerReferences[?(@.kind=="StatefulSet")].name}')
    [ -n "$workload" ] || fail "$problem: stop its pods first"
    replicas=$(k get statefulset "$workload" -o jsonpath='{.spec.replicas}')
    retention=$(k get statefulset "$workload" -o jsonpath='{.spec.persistentVolumeClaimRetentionPolicy.whenScaled}')
    fail "$problem. Stop its pods with these commands, which keep all claims:
  $(scale_command "$workload" 0 Retain)
  kubectl -n $namespace wait --for=delete pod ${active% } --timeout=10m
Repeat this script, and then start them again:
  $(scale_command "$workload" "$replicas" "${retention:-Retain}")"
}

# `kubectl scale` would delete the claims of a StatefulSet that has whenScaled: Delete.
scale_command() {   # STATEFULSET REPLICAS RETENTION
    printf "kubectl -n %s patch statefulset/%s -p '%s'" "$namespace" "$1" \
        '{"spec":{"replicas":'"$2"',"persistentVolumeClaimRetentionPolicy":{"whenScaled":"'"$3"'"}}}'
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

# BusyBox's tar fills the holes of sparse files, so these are sent separately, and blocks of zeros are skipped.
# Hard links, and names that tar would read as patterns, are left to tar. One without -X first copies them all in full.
copy_files() {
    k exec "$claim-from" -- sh -ec 'cd /data
        find . -type f -links 1 -size +1024k ! -path "*[!A-Za-z0-9_./+=@,-]*" -exec stat -c "%b %B %s %n" {} + |
            while read -r blocks unit size name; do [ $((blocks * unit)) -ge "$size" ] || echo "$name"; done > /tmp/sparse
        if tar -X /tmp/sparse -cf /tmp/probe /tmp/sparse 2> /tmp/errors; then set -- -X /tmp/sparse; fi
        tar --numeric-owner "$@" -cf - .' | k exec -i "$claim-to" -- tar -C /data --numeric-owner -xpf -
    k exec "$claim-from" -- sh -ec 'cd /data
        while read -r name; do stat -c "%s %u:%g %a %Y %n" "$name"; cat "$name"; done < /tmp/sparse' |
        k exec -i "$claim-to" -- sh -ec 'cd /data; unit=1048576; head -c $unit /dev/zero > /tmp/zeros
            while read -r size owner mode time name; do
                rm -f "$name"; truncate -s "$size" "$name"
                block=0
                while left=$((size - block * unit)); [ $left -gt 0 ]; do
                    dd of=/tmp/block bs=$((left < unit ? left : unit)) count=1 iflag=fullblock status=none
                    cmp -s /tmp/block /tmp/zeros || dd if=/tmp/block of="$name" bs=$unit seek=$block conv=notrunc status=none
                    block=$((block + 1))
                done
                chown "$owner" "$name"; chmod "$mode" "$name"; touch -d "@$time" "$name"
            done
            sync'
}

# One checksum of the names, owners, modes and contents in a pod's volume. A socket has no data, and tar skips it.
checksum() {
    k exec "$1" -- sh -ec 'cd /data; find . ! -type s -exec stat -c "%N %u %g %a" {} + > /tmp/list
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
trap 'echo "the claim is unchanged; before you retry, run: kubectl -n $namespace delete --ignore-not-found pod/$claim-from pod/$claim-to pvc/$claim-copy" >&2' EXIT
start_pod "$claim-from" "$claim" ""
start_pod "$claim-to" "$claim-copy" "kubernetes.io/hostname: \"$node\""
k wait --for=condition=Ready "pod/$claim-from" "pod/$claim-to" --timeout="${START_TIMEOUT:-5m}" ||
    fail "the pods have not started: see \`kubectl -n $namespace describe pod $claim-from $claim-to\`"
copy_files
source=$(checksum "$claim-from")
copy=$(checksum "$claim-to")
[ "$source" = "$copy" ] || fail "the copy differs from the original"
k delete pod "$claim-from" "$claim-to"
reject_users
# A claim cannot be deleted while a pod refers to it, even one that has finished.
finished=$(users status.phase=Succeeded && users status.phase=Failed)
for pod in $finished; do k delete --ignore-not-found pod "$pod"; done
k delete pvc "$claim" "$claim-copy" --dry-run=server > /dev/null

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
