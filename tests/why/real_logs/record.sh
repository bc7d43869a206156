#!/bin/bash
# Makes real programs fail, and prints the last lines of each log under "==> NAME EXIT-CODE"; 124 means that it ran on.
#   sudo unshare --net --mount --pid --uts --fork bash record.sh LIBRARIES > logs.txt
# Needs nginx, PostgreSQL, Redis, Node.js, Python and a JDK on PATH. LIBRARIES has postgresql.jar, node_modules (pg,
# ioredis) and py (psycopg2, redis, requests, gunicorn, sqlalchemy, pydantic-settings).
[ $$ = 1 ] || { echo 'run this under unshare, as its first lines say' >&2; exit 2; }
mount -t tmpfs none /srv && mkdir /srv/lib && mount --bind "$1" /srv/lib && cd /srv || exit
hostname web && ip link set lo up && ip address add 10.96.0.20/32 dev lo
printf '127.0.0.1 localhost web\n::1 localhost\n10.96.0.20 db cache\n' > hosts && mount --bind hosts /etc/hosts
echo 'hosts: files' > nsswitch && mount --bind nsswitch /etc/nsswitch.conf
export PYTHONPATH=/srv/lib/py:/srv NODE_PATH=/srv/lib/node_modules CLASSPATH=/srv/lib/postgresql.jar:/srv HOME=/srv LC_ALL=C

record() { name=$1; shift; : > out; timeout --foreground -s KILL "${FOR:-30}" "$@" >> out 2>&1; code=$?; echo "==> $name ${code/137/124}"; tail -n 60 out; }
nobody=(setpriv --reuid 65534 --regid 65534 --clear-groups)
site() {
    paths=$(printf '%s_temp_path /srv/t; ' client_body proxy fastcgi uwsgi scgi)
    echo "daemon off; master_process off; pid /srv/pid; events {} http { access_log /srv/out; $paths server { $2 } }" > nginx.conf
    record "nginx-$1" nginx -e stderr -c /srv/nginx.conf
}
py() { echo "$2" > app.py; record "python-$1" python3 app.py; }
js() { echo "$2" > app.js; record "node-$1" node app.js; }

site upstream 'location / { proxy_pass http://cahce:6379; }'
site semicolon 'listen 80 root /srv;'
site certificate 'listen 443 ssl; ssl_certificate /etc/tls/tls.crt; ssl_certificate_key /etc/tls/tls.key;'
(sleep 1; curl -s --noproxy '*' 127.0.0.1/{a,b,c} > /dev/null) &
FOR=3 site gateway 'location / { proxy_pass http://127.0.0.1:6379; }'
(sleep 1; curl -s --noproxy '*' 127.0.0.1/{a,b,c} > /dev/null) &
FOR=3 site healthy 'root /srv;'

echo made-up > password; "${nobody[@]}" initdb -N -D pg -U shop -A scram-sha-256 --pwfile password > /dev/null
mkdir -p full/lost+found; chown nobody full
record postgres-not-empty "${nobody[@]}" initdb -D /srv/full
record postgres-root postgres -D pg
record postgres-setting "${nobody[@]}" postgres -D pg -c shared_buffers=1Gi
cp -a pg old; echo 13 > old/PG_VERSION; record postgres-version "${nobody[@]}" postgres -D old
cp -a pg torn; rm torn/pg_wal/0*; record postgres-damaged "${nobody[@]}" postgres -D torn -k /srv
echo 'host all shop all scram-sha-256' > pg/pg_hba.conf
"${nobody[@]}" postgres -D pg -k /srv -h db > pg.log 2>&1 &

echo '*1x' > appendonly.aof; echo damaged >> appendonly.aof; record redis-damaged redis-server --appendonly yes
echo 'maxmemory 1Gi' > redis.conf; record redis-setting redis-server redis.conf
echo REDIS0099 > new.rdb; record redis-version redis-server --dbfilename new.rdb
FOR=2 record redis-healthy redis-server
redis-server --bind cache --requirepass made-up > /dev/null &

record redis-argument redis-server --port 1 --requirepass
FOR=4 record redis-replica redis-server --port 1 --replicaof cache 6379

js localhost 'require("net").connect(6379, "127.0.0.1")'
js default-host 'new (require("pg").Client)({user: "shop"}).connect()'
js name 'fetch("http://cahce:6379")'
js port 'new (require("pg").Client)("postgres://shop@db:5433").connect()'
js password 'new (require("pg").Client)("postgres://shop:wrong@db").connect()'
js module 'require("express")'
js type 'process.env.ORIGINS.split(",")'
FOR=3 js retries 'new (require("ioredis"))()'
py localhost 'import redis; redis.Redis(retry=None).ping()'
py name 'import redis; redis.Redis("cahce", retry=None).ping()'
py requests 'import requests; s = requests.Session(); s.trust_env = False; s.get("http://cache:8080/")'
py password 'import redis; redis.Redis("cache", retry=None).ping()'
py database 'import sqlalchemy as s; s.create_engine("postgresql+psycopg2://shop:made-up@db/orders").connect()'
py socket 'import psycopg2; psycopg2.connect(user="shop")'
py escape 'import psycopg2; psycopg2.connect("postgres://shop:Made-Up%Word@db")'
py unset 'import os; int(os.getenv("ORIGINS"))'
py settings $'from pydantic_settings import BaseSettings\nclass Settings(BaseSettings): database_url: str\nSettings()'
record python-gunicorn python3 -m gunicorn shop:app
cat > App.java <<'END'
public class App {
    public static void main(String[] args) {
        try { java.sql.DriverManager.getConnection(args[0], args[1], "wrong"); }
        catch (Exception error) { throw new IllegalStateException("Failed to start the application", error); }
    }
}
END
javac App.java
record java-name java App jdbc:postgresql://cahce:6379/ shop
record java-localhost java App jdbc:postgresql://localhost/ shop
record java-password java App jdbc:postgresql://db/ shop
record java-rule java App jdbc:postgresql://db/ other
record java-option java -Xmx512Mi App
record java-agent java -javaagent:/srv/agent.jar App
echo '==> postgres-healthy 124'; cat pg.log
