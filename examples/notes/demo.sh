#!/bin/sh
# Puts the notes application on the running cluster and waits until its page answers. The last line is its URL.
# Needs `kajitori` on PATH. NOTES_DATABASE=outside leaves the database to you: see external-database/.
set -eu
cd "$(dirname "$0")"
kubectl() { kajitori kubectl "$@"; }
say() { printf '\033[1m== %s\033[0m\n' "$*" >&2; }

load() {
    archive=$(kajitori image build "$1/image.toml")
    kajitori image load "$archive" >&2
}

say "images (built once, then cached)"
# Both at the same time. Unlike a background job, both sides of a pipe stop on Ctrl-C.
{ load web; echo loaded; } | { load database </dev/null; read -r _; }

say "manifests"
kubectl apply -f manifests/settings.yaml >&2
if [ "${NOTES_DATABASE:-inside}" = outside ]; then
    kubectl apply -f external-database/database.yaml >&2
else
    kubectl apply -f manifests/database.yaml >&2
fi
kubectl apply -f manifests/web.yaml -f manifests/ingress.yaml >&2

say "waiting until every pod is Ready"
[ "${NOTES_DATABASE:-inside}" = outside ] || kubectl -n notes rollout status statefulset/database --timeout 300s >&2
kubectl -n notes rollout status deployment/web --timeout 300s >&2
kubectl -n notes get pods,services,ingress -o wide >&2

# A named or rootless cluster has chosen a free port.
port=${HTTP_PORT:-$(kajitori status -o json | sed -n 's/.*"http_port": *\([0-9]*\).*/\1/p')}
[ "$port" = 80 ] && url=http://notes.localhost/ || url=http://notes.localhost:$port/
curl --silent --show-error --fail --retry 20 --retry-delay 1 --retry-all-errors --max-time 10 \
    --noproxy '*' --resolve "notes.localhost:$port:127.0.0.1" "$url" >/dev/null
printf '%s\n' "$url"
