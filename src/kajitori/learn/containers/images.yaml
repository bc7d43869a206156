# The images of the playground. The manual's page on the playground describes the fields.
# Pages and logs are short imitations, with the lines that tutorials point at.
images:
- names: [busybox, registry.k8s.io/busybox, registry.k8s.io/e2e-test-images/busybox]
  tags: ["{latest,glibc,musl,uclibc}", "{stable,1,1.{24..37}{,.{0..4}}}{,-glibc,-musl,-uclibc,-{1..4}}"]
  base: busybox
- names: [alpine]
  tags: ["{latest,edge,3}", "3.{4..23}{,.{0..12}}"]
  cmd: [/bin/sh]
- names: [bash]
  tags: [latest, "{4,5}{,.{0..4}}"]
  programs: [bash]
  cmd: [bash]
- names: [debian]
  tags: [latest, "{stable,stretch,buster,bullseye,bookworm,trixie,{9..13}}{,-slim}"]
  base: debian
  cmd: [bash]
- names: [ubuntu]
  tags: ["{latest,bionic,focal,jammy,noble}", "{14,16,18,20,22,24,26}.04"]
  base: debian
  cmd: [/bin/bash]
  files: {/etc/os-release: "NAME=\"Ubuntu\"\nID=ubuntu\nID_LIKE=debian\nVERSION=\"simulated\"\n"}
  programs: [ps]
- &centos
  names: [centos]
  tags: ["{,centos}{6,7,8}"]
  base: redhat
  programs: [curl, ping, ps, vi]
  cmd: [/bin/bash]
  files:
    /etc/os-release: "NAME=\"CentOS Linux\"\nID=centos\nVERSION=\"simulated\"\n"
    /etc/redhat-release: "CentOS Linux release (simulated)\n"
- &rocky
  <<: *centos
  names: [rockylinux, rockylinux/rockylinux]
  tags: ["8{,.{5..9}}", "9{,.{0..3}}"]
  programs: [curl, vi]
  files: {/etc/os-release: "NAME=\"Rocky Linux\"\nID=rocky\nVERSION=\"simulated\"\n"}
- <<: *rocky
  names: [almalinux]
  tags: [latest, "{8,9,10}"]
  files: {/etc/os-release: "NAME=\"AlmaLinux\"\nID=almalinux\nVERSION=\"simulated\"\n"}
- <<: *rocky
  names: [fedora]
  tags: [latest, "{30..43}"]
  files: {/etc/os-release: "NAME=\"Fedora Linux\"\nID=fedora\nVERSION=\"simulated\"\n"}
- <<: *rocky
  names: [amazonlinux]
  tags: [latest, "2", "2023"]
  programs: [curl]
  files: {/etc/os-release: "NAME=\"Amazon Linux\"\nID=amzn\nVERSION=\"simulated\"\n"}
- names: [perl]
  tags: [latest, "5{,.{26..42}{,.{0..3}}}{,-slim}"]
  base: debian
  programs: [perl]
  cmd: [perl]
- names: [registry.k8s.io/pause]
  tags: [latest, "2.0", "3.{0..10}{,.1}"]
  base: scratch
  server: {name: /pause, memory: 256Ki}

# Tools
- names: [curlimages/curl, alpine/curl, appropriate/curl]
  tags: [latest, "7.{65..88}.{0,1}", "8.{0..20}.{0..2}", "3.14"]
  programs: [curl]
  entrypoint: [/entrypoint.sh]
  cmd: [curl]
  files:
    /entrypoint.sh: |
      #!/bin/sh
      if [ -x "$(which -- "$1")" ]; then exec "$@"; else exec curl "$@"; fi
- names: [radial/busyboxplus]
  tags: [latest, curl]
  base: busybox
  programs: [curl]
- names: [nicolaka/netshoot]
  tags: [latest, "v0.{1..14}"]
  programs: [bash, curl, dig, jq, ss]
  cmd: [bash]
- names: [registry.k8s.io/e2e-test-images/jessie-dnsutils, registry.k8s.io/e2e-test-images/dnsutils, tutum/dnsutils]
  tags: [latest, "1.{3..7}"]
  base: debian
  programs: [dig, nslookup, ping]
- names: [amsy810/tools]
  tags: [latest, v2.0]
  base: debian
  programs: [curl, dig, jq, nc, nslookup, ping, ps, stress, wget]
  cmd: [tail, -f, /dev/null]
- names: [polinux/stress]
  tags: [latest, 1.0.4]
  programs: [bash, stress]
- names: [vish/stress, progrium/stress]
  programs: [stress]
  entrypoint: [stress]

# Web servers
- &nginx
  names: [nginx]
  tags: ["{latest,alpine,alpine-slim,perl}", "1.19.{7..10}{,-alpine}",
    "{stable,mainline,1,1.{19..31}{,.{0..8}}}{,-alpine,-alpine3.{17..23},-alpine-slim,-perl,-bookworm,-trixie}"]
  base: debian
  programs: [curl, envsubst, nginx]
  cmd: [nginx, -g, daemon off;]
  env: {NGINX_VERSION: "${version:-1.29.1}"}
  entrypointLogs: |
    /docker-entrypoint.sh: /docker-entrypoint.d/ is not empty, will attempt to perform configuration
    /docker-entrypoint.sh: Looking for shell scripts in /docker-entrypoint.d/
    /docker-entrypoint.sh: Configuration complete; ready for start up
  files: &nginx-files
    /docker-entrypoint.d/: ""
    /docker-entrypoint.sh: |
      #!/bin/sh
      set -e
      for file in /etc/nginx/templates/*.template; do
        [ -f "$file" ] || continue
        envsubst "$(env | sed 's/=.*//; s/^/$/')" < "$file" > "/etc/nginx/conf.d/$(basename "$file" .template)"
      done
      for file in /docker-entrypoint.d/*.sh; do
        if [ -x "$file" ]; then echo "$0: Launching $file"; "$file"; fi
      done
      exec "$@"
    /var/cache/nginx/: ""
    /var/log/nginx/: ""
    /etc/nginx/mime.types: ""
    /etc/nginx/nginx.conf: |
      worker_processes  auto;
      error_log  /var/log/nginx/error.log notice;
      events {
          worker_connections  1024;
      }
      http {
          include     /etc/nginx/mime.types;
          access_log  /var/log/nginx/access.log;
          include     /etc/nginx/conf.d/*.conf;
      }
    /etc/nginx/conf.d/default.conf: |
      server {
          listen       80;
          server_name  localhost;
          location / {
              root   /usr/share/nginx/html;
              index  index.html index.htm;
          }
      }
    /usr/share/nginx/html/50x.html: "<h1>An error occurred.</h1>\n"
    /usr/share/nginx/html/index.html: |
      <!DOCTYPE html>
      <html>
      <head>
      <title>Welcome to nginx!</title>
      </head>
      <body>
      <h1>Welcome to nginx!</h1>
      <p>This is the default page of the playground's simulated nginx.</p>
      </body>
      </html>
  server: {name: nginx}
- <<: *nginx
  tags: ["1.{7..18}{,.{0..12}}{,-alpine,-perl}"]
  entrypointLogs: ""
- <<: *nginx
  names: [registry.k8s.io/nginx-slim]
  tags: ["0.{7..27}"]
  env: {NGINX_VERSION: 1.13.3}
  entrypointLogs: ""
- <<: *nginx
  names: [amsy810/echo-nginx]
  tags: [v2.0]
  env: {NGINX_VERSION: 1.16.1}
  entrypointLogs: ""
  files:
    <<: *nginx-files
    /etc/nginx/conf.d/default.conf: |
      server {
          listen 80;
          return 200 "Host=$host  Path=$request_uri  From=$hostname  ClientIP=$remote_addr  XFF=$http_x_forwarded_for\n";
      }
- <<: *nginx
  names: [nginxinc/nginx-unprivileged]
  user: 101
  files:
    <<: *nginx-files
    /etc/nginx/nginx.conf: |
      error_log  /var/log/nginx/error.log notice;
      pid        /tmp/nginx.pid;
      events {}
      http {
          client_body_temp_path /tmp/client_temp;
          include /etc/nginx/conf.d/*.conf;
      }
    /etc/nginx/conf.d/default.conf: |
      server {
          listen 8080;
          root   /usr/share/nginx/html;
      }
- <<: *nginx
  names: [nginxdemos/hello]
  tags: [latest, plain-text, "0.{2..4}{,-plain-text}"]
  base: alpine
  env: {NGINX_VERSION: 1.29.1}
  files:
    <<: *nginx-files
    /etc/nginx/conf.d/default.conf: |
      server {
          listen 80;
          return 200 "Server address: $server_addr:80\nServer name: $hostname\nURI: $request_uri\n(a simulated page)\n";
      }
- names: [wordpress]
  tags: ["{latest,apache}", "{4..6}{,.{0..9}{,.{0..5}}}{,-apache}"]
  base: debian
  programs: [curl, nc]
  workingDir: /var/www/html
  server:
    name: apache2-foreground
    port: 80
    memory: 40Mi
    logs: "[${time}] [mpm_prefork:notice] [pid 1] AH00163: Apache/2.4 (Debian) configured -- resuming normal operations"
    responses:
      "*": |
        #!/bin/sh
        host=${WORDPRESS_DB_HOST:-mysql} port=3306
        case $host in *:*) port=${host#*:};; esac
        nc -z -w 3 "${host%:*}" "$port" 2>/dev/null || { echo '<h1>Error establishing a database connection</h1>'; exit 1; }
        echo '<title>WordPress Installation</title><p>This simulated page only checks that the database listens.</p>'
- names: [httpd]
  tags: ["{latest,alpine}", "2{,.4{,.{25..66}}}{,-alpine}"]
  base: debian
  workingDir: /usr/local/apache2
  files: {/usr/local/apache2/htdocs/index.html: "<html><body><h1>It works!</h1></body></html>\n"}
  server:
    name: httpd-foreground
    port: 80
    root: /usr/local/apache2/htdocs
    logs: &apache-logs |
      [${time}] [mpm_event:notice] [pid 1] AH00489: Apache/2.4 (Unix) configured -- resuming normal operations
    requestLog: &access-log '${client} - - [${time}] "${method} ${path} HTTP/1.1" ${status} ${bytes}'
- names: [hashicorp/http-echo]
  tags: ["{latest,0.2.3,1.0,1.0.0}"]
  base: scratch
  entrypoint: [/http-echo]
  server:
    name: /http-echo
    flags: [text, listen]
    port: ${listen:-5678}
    logs: "${time} [INFO] server is listening on :${port}"
    responses: {/health: "{\"status\":\"ok\"}\n", "*": "${text:-hello-world}\n"}
    requestLog: *access-log
- names: [traefik/whoami, containous/whoami]
  tags: [latest, "v1.{5..11}{,.{0..4}}"]
  base: scratch
  entrypoint: [/whoami]
  server:
    name: /whoami
    flags: [port]
    port: ${port:-80}
    logs: ${time} Starting up on port ${port}
    responses: {"*": "Hostname: ${HOSTNAME}\nIP: ${ip}\nRemoteAddr: ${client}\n${method} ${path} HTTP/1.1\n${headers}"}

# Runs the learner's JavaScript
- names: [node]
  tags: ["{latest,slim,alpine,alpine3.{9..23},bookworm,bullseye}",
    "{lts,current,boron,carbon,dubnium,erbium,fermium,gallium,hydrogen,iron,jod,{4..26}{,.{0..25}{,.{0..9}}}}\
    {,-alpine,-alpine3.{9..23},{,-stretch,-buster,-bullseye,-bookworm,-trixie}{,-slim}}"]
  base: debian
  programs: [curl, node, npm, yarn]
  env: {NODE_VERSION: "${version:-22}"}
  server: {name: node}

- names: [hello-world]
  base: busybox
  cmd: [echo, "\nHello from Docker!\nThis message comes from a simulated container in the playground.\n"]

# Runs under the name that the command `placeholder` gives it
- names: [kajitori.dev/placeholder]
  programs: [bash, curl, dig, jq]
  entrypoint: [placeholder]

# The pod of the ingress add-on, and the programs of `minikube ssh`
- names: [kajitori.dev/ingress-relay]
  programs: [bash, curl, ingress-relay]
  entrypoint: [ingress-relay]
- names: [kajitori.dev/node]
  base: debian
  programs: [curl, ip, nc, ping, ss, sudo, vi, wget]

# Databases. Redis and PostgreSQL take commands; the others accept connections.
- &redis
  names: [redis, registry.k8s.io/redis]
  tags: ["{latest,alpine,e2e}", "{3..8}{,.{0,2,4}{,.{0..20}}}{,-alpine,-bookworm}"]
  base: debian
  workingDir: /data
  programs: [redis-cli, redis-server]
  env: {REDIS_VERSION: "${version:-8.2.1}"}
  server:
    name: redis-server
    logs: |
      1:C ${time} * oO0OoO0OoO0Oo Redis is starting oO0OoO0OoO0Oo
      1:M ${time} * Running mode=standalone, port=${port}.
      1:M ${time} * Server initialized
      1:M ${time} * Ready to accept connections tcp
- names: [postgres]
  tags: ["{latest,alpine}", "{9..19}{,.{0..24}{,.{0..24}}}{,-alpine,-alpine3.{14..23},-bullseye,-bookworm,-trixie}"]
  base: debian
  env: {PGDATA: /var/lib/postgresql/data}
  programs: [bash, createdb, dropdb, nc, pg_isready, postgres, psql]
  files: {/var/lib/postgresql/data/: "", /docker-entrypoint-initdb.d/: ""}
  server: {name: postgres}
- &mysql
  names: [mysql]
  tags: ["{latest,lts,5,8,9}", "{5.6,5.7,8.{0..4},9.{0..5}}{,.{0..51}}"]
  base: debian
  files: {/var/lib/mysql/: ""}
  server: &mysqld
    name: mysqld
    port: 3306
    memory: 200Mi
    requires: [MYSQL_ROOT_PASSWORD, MYSQL_ROOT_PASSWORD_FILE, MYSQL_ALLOW_EMPTY_PASSWORD, MYSQL_RANDOM_ROOT_PASSWORD]
    error: |
      ${time} [ERROR] [Entrypoint]: Database is uninitialized and password option is not specified
          You need to specify one of MYSQL_ROOT_PASSWORD, MYSQL_ALLOW_EMPTY_PASSWORD and MYSQL_RANDOM_ROOT_PASSWORD
    logs: "${time} 0 [System] [Server] mysqld: ready for connections. port: 3306"
- <<: *mysql
  names: [mariadb]
  tags: ["{latest,lts}", "{10..12}{,.{0..11}{,.{0..30}}}{,-focal,-jammy,-noble}"]
  server:
    <<: *mysqld
    name: mariadbd
    memory: 90Mi
    requires: [MARIADB_ROOT_PASSWORD, MARIADB_ALLOW_EMPTY_ROOT_PASSWORD, MARIADB_RANDOM_ROOT_PASSWORD,
      MYSQL_ROOT_PASSWORD, MYSQL_ALLOW_EMPTY_PASSWORD, MYSQL_RANDOM_ROOT_PASSWORD]
- names: [mongo]
  tags: [latest, "{3..8}{,.{0,2,4,6}{,.{0..30}}}"]
  base: debian
  files: {/data/db/: ""}
  server: {name: mongod, port: 27017, memory: 80Mi, flags: [bind_ip], logs: "${time} I NETWORK Waiting for connections"}
- names: [rabbitmq]
  tags: [latest, "{3,4}{,.{0..13}{,.{0..9}}}{,-alpine}"]
  base: debian
  server: {name: rabbitmq-server, port: 5672, memory: 120Mi, logs: "${time} [info] Server startup complete"}
- names: [memcached]
  tags: ["{latest,alpine}", "1{,.{4..6}{,.{0..39}}}{,-alpine}"]
  base: debian
  server: {name: memcached, port: 11211}

# The samples of kubernetes.io
- &bootcamp
  names: [gcr.io/google-samples/kubernetes-bootcamp, gcr.io/k8s-minikube/kubernetes-bootcamp]
  tags: [v1]
  base: debian
  programs: [curl, ps, wget]
  cmd: [node, server.js]
  files:
    /server.js: |
      // The playground does not run this file. It shows what the simulated server does.
      require("http")
        .createServer((request, response) => response.end(`Hello Kubernetes bootcamp! | Running on: ${process.env.HOSTNAME}\n`))
        .listen(8080);
  server:
    name: node
    port: 8080
    memory: 10Mi
    logs: "Kubernetes Bootcamp App Started At: ${time} | Running On:  ${HOSTNAME}"
    responses: {"*": "Hello Kubernetes bootcamp! | Running on: ${HOSTNAME} | v=${version}\n"}
    requestLog: "Running On: ${HOSTNAME} | Total Requests: ${count} | App Uptime: ${uptime} seconds | Log Time: ${time}"
- <<: *bootcamp
  names: [jocatalin/kubernetes-bootcamp]
  tags: [v1, v2]
- names: [gcr.io/google-samples/hello-app, us-docker.pkg.dev/google-samples/containers/gke/hello-app]
  tags: ["1.0", "2.0"]
  server:
    name: /hello-app
    port: ${PORT:-8080}
    logs: ${time} Server listening on port ${port}
    responses: {"*": "Hello, world!\nVersion: ${version}.0\nHostname: ${HOSTNAME}\n"}
    requestLog: "${time} Serving request: ${path}"
- names: [gcr.io/google-samples/hello-go-gke]
  tags: ["1.0"]
  server: {name: hello, port: 80, responses: {"*": "{\"message\":\"Hello\"}\n"}}
- <<: *nginx
  names: [gcr.io/google-samples/hello-frontend]
  tags: ["1.0"]
  env: {NGINX_VERSION: 1.9.14}
  entrypointLogs: ""
  files:
    <<: *nginx-files
    /etc/nginx/conf.d/default.conf: |
      server {
          listen 80;
          location / {
              proxy_pass http://hello;
          }
      }
- names: [registry.k8s.io/test-webserver]
  base: scratch
  server: {name: /test-webserver, port: 80, root: /., responses: {/: "<pre>This simulated page lists no files.</pre>\n"}}
- names: [quay.io/fluentd_elasticsearch/fluentd, registry.k8s.io/fluentd-gcp]
  tags: [latest, "v{2..5}.{0..9}.{0..2}", "1.30", 2.0.2]
  base: debian
  server: {name: fluentd, memory: 60Mi, logs: "${time} This simulated fluentd collects no logs."}
- names: [gcr.io/google-samples/node-hello]
  tags: ["1.0"]
  base: debian
  programs: [curl, ps]
  server: {name: node, port: 8080, responses: {"*": Hello Kubernetes!}}
- names: [registry.k8s.io/echoserver]
  tags: ["1.{0..10}"]
  server:
    name: echoserver
    port: 8080
    responses:
      "*": |
        Hostname: ${HOSTNAME}

        CLIENT VALUES:
        client_address=${client}
        command=${method}
        real path=${path}

        HEADERS RECEIVED:
        ${headers}
        BODY:
        ${body:--no body in request-}
    requestLog: *access-log
- names: [kicbase/echo-server]
  tags: [latest, "1.0"]
  base: scratch
  server:
    name: /bin/echo-server
    port: ${PORT:-8080}
    logs: Echo server listening on port ${port}.
    responses: {"*": "Request served by ${HOSTNAME}\n\nHTTP/1.1 ${method} ${path}\n\n${headers}"}
    requestLog: ${client} | ${method} ${path}
- names: [registry.k8s.io/serve_hostname]
  server: {name: /serve_hostname, port: 9376, responses: {"*": "${HOSTNAME}\n"}}
- names: [registry.k8s.io/goproxy]
  tags: ["0.1"]
  server: {name: /goproxy, port: 8080}
- names: [registry.k8s.io/liveness]
  server:
    name: /server
    port: 8080
    responses:
      /healthz: |
        #!/bin/sh
        [ "$uptime" -lt 10 ] && printf ok
- names: [registry.k8s.io/e2e-test-images/agnhost]
  tags: ["2.{20..59}"]
  programs: [bash, curl, dig]
  entrypoint: [/agnhost]
  cmd: [pause]
  files:
    /agnhost: |
      #!/bin/sh
      export MODE=$1; shift
      case $MODE in
        pause) echo Paused; trap 'exit 0' TERM; sleep infinity & wait;;
        netexec | liveness) exec agnhost-server "$@";;
        serve-hostname) exec agnhost-server --http-port=9376 "$@";;
        *) "agnhost $MODE";;
      esac
  server:
    name: agnhost-server
    flags: [http-port]
    port: ${http-port:-8080}
    logs: ${time} Started HTTP server on port ${port}
    requestLog: ${time} ${method} ${path}
    responses:
      /hostname: ${HOSTNAME}
      /echo: ${query_msg}
      /clientip: ${client}
      /healthz: |
        #!/bin/sh
        [ "$MODE" != liveness ] || [ "$uptime" -lt 10 ]
      "*": |
        #!/bin/sh
        if [ "$MODE" = serve-hostname ]; then printf %s "$HOSTNAME"; else printf 'NOW: %s' "$time"; fi
- names: [registry.k8s.io/hpa-example]
  base: debian
  programs: [curl]
  server: {name: apache2-foreground, port: 80, memory: 10Mi, logs: *apache-logs, responses: {/: OK!}, requestCpu: 100ms,
    requestLog: *access-log}
- <<: *redis
  names: [us-docker.pkg.dev/google-samples/containers/gke/gb-redis-follower, gcr.io/google_samples/gb-redis-follower]
  tags: [v2]
  cmd: [redis-server, --replicaof, redis-leader, "6379"]
- names: [us-docker.pkg.dev/google-samples/containers/gke/gb-frontend, gcr.io/google_samples/gb-frontend,
    gcr.io/google-samples/gb-frontend]
  tags: ["v{3..6}"]
  base: debian
  programs: [curl, redis-cli]
  server:
    name: apache2-foreground
    port: 80
    memory: 12Mi
    logs: *apache-logs
    requestLog: *access-log
    responses:
      /: |
        <html><head><title>Guestbook</title></head><body><h2>Guestbook</h2>
        <p>This simulated page has no form. Request /guestbook.php?cmd=set&value=TEXT and /guestbook.php?cmd=get.</p>
        </body></html>
      /guestbook.php: |
        #!/bin/sh
        if [ "$query_cmd" = set ]; then
          redis-cli -h redis-leader set guestbook "$query_value" >/dev/null && printf '{"message": "Updated"}'
        else
          data=$(redis-cli -h redis-follower get guestbook) && printf '{"data": "%s"}' "$data"
        fi

# The samples of CKAD-exercises and bbf-kubernetes
- names: [dgkanatsios/simpleapp]
  server: {name: node, port: 8080, responses: {"*": "Hello world from ${HOSTNAME} and version 2.0\n"}}
- names: [blux2/delayfailserver]
  tags: ["1.1"]
  server:
    name: /server
    port: 8080
    logs: ${time} Starting server...
    responses:
      /healthz: |
        #!/bin/sh
        if [ "$uptime" -le 10 ]; then echo "$time Health Check: OK" >&2; else echo "$time Error: Service Unhealthy" >&2; exit 1; fi
- &hello
  names: [blux2/hello-server]
  tags: ["1.0"]
  base: scratch
  server: &hello-server
    name: /hello
    port: ${PORT:-8080}
    logs: ${time} Starting server on port ${port}
    responses: {"*": "Hello, world!"}
- <<: *hello
  tags: ["1.2", "1.4"]
  server: {<<: *hello-server, responses: {"*": &learn "Hello, world! Let's learn Kubernetes!"}}
- <<: *hello
  tags: ["1.5"]
  server: {<<: *hello-server, responses: {"*": "#!/bin/sh\necho \"$(</etc/config/myconfig.txt)\""}}
- <<: *hello
  tags: ["1.6", "1.8"]
  server: {<<: *hello-server, responses: {/: *learn, /health: OK}}
- <<: *hello
  tags: ["2.{0..3}"]
  server: {<<: *hello-server, responses: {/: *learn, /healthz: OK}}
- <<: *hello
  tags: [2.0.1]
  server: {<<: *hello-server, responses: {/: "Hello, world! Let's build, break and fix!", /healthz: OK}}
- <<: *hello
  tags: ["1.7", 2.4.1]
  programs: [stress]
  server: {<<: *hello-server, responses: {/: "#!/bin/sh\nstress -q --vm 1 --vm-bytes 1024G", /health: OK, /healthz: OK}}
