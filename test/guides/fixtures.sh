#!/bin/bash
# Setup, failures and assertions for the <!-- test: ... --> comments of the manual.
# manual.py runs them in the page's temporary directory and limits their time.

CHANNELS=(team room{1..15})

stop_all() {
    [ ! -e app/nginx.pid ] || kill "$(cat app/nginx.pid)" "$(cat app/backend.pid)" || true
    for lock in */run/wkim.lock; do
        [ ! -e "$lock" ] || wkim-server stop --timeout 0 --set "rootDir=${lock%/run/*}" || true
    done
}

crash() {
    for n; do kill -KILL "$(cat "node$n/run/wukongim.pid")"; done
    for n; do
        while curl -s -o /dev/null "127.0.0.1:500$n/livez"; do sleep 0.1; done
    done
}

await_healthy() {
    for n; do wkim-server status --wait --timeout 200 -c "node$n.yaml"; done
}

await_status() { # NODE TEXT
    until wkim-server status -c "node$1.yaml" | grep -F "$2"; do sleep 0.2; done
}

# Calls the HTTP API of the node that has this configuration.
api() { # FILE PATH [CURL_OPTION...]
    curl -fsS "$(sed -n 's/^httpAddr: "\?\([0-9.:]*\).*/\1/p' "$1")$2" \
        -H "token: $(sed -n 's/^managerToken: //p' "$1")" "${@:3}"
}

send() { # FILE CHANNEL
    api "$1" /message/send -d '{"from_uid": "anna", "channel_id": "'"$2"'",
        "channel_type": 2, "client_msg_no": "hello-1", "payload": "aGk="}'
}

write_messages() {
    for channel in "${CHANNELS[@]}"; do send node1.yaml "$channel"; done
}

# The node serves the messages of write_messages and accepts a new one.
has_messages() {
    for channel in "${CHANNELS[@]}"; do
        api "node$1.yaml" "/channel/last_message?channel_id=$channel&channel_type=2" --retry 10 --retry-delay 1 |
            grep -F '"payload":"aGk="'
    done
    send "node$1.yaml" "new$RANDOM"
}

# The three nodes of operations/cluster.md#start-three-nodes.
fresh_cluster() {
    stop_all
    rm -rf node[123] node[123].yaml
    wkim-server init 127.0.0.1 127.0.0.1 127.0.0.1
    for n in 1 2 3; do wkim-server -d -c "node$n.yaml" & done
    wait
    write_messages
    await_healthy 3 2 1
}

single_node() { # [OPTION...]
    stop_all
    wkim-server init --set rootDir=single
    wkim-server -d -c wk.yaml "$@"
    send wk.yaml team
}

wukongim_data() {
    mkdir old
    tar xzf "$REPOSITORY/test/vectors/import-v2/single.tar.gz" -C old --strip-components=1
    echo 'rootDir: new' >wk.yaml # The page starts from a copy of WuKongIM's file, not from init.
}

wukongim3_data() {
    tar xzf "$REPOSITORY/test/vectors/import-v3/cluster.tar.gz"
    echo 'rootDir: new' >wk.yaml
}

# Runs the page's query on a small database.
old_chat_database() {
    wkim-server init --set rootDir=new
    printf 'group,uid\nteam,anna\nteam,ben\n' >members.csv
    python3 - >messages.csv <<'END'
import csv, sqlite3, sys
db = sqlite3.connect(":memory:")
db.executescript("""create table messages (id, created_at, sender_id, recipient_id, room_id, body, parent_id, deleted_at);
insert into messages values (1, '2024-01-02 10:00:00', 'anna', null, 'team', 'Hello, all', null, null),
    (2, '2024-01-02 10:01:00', 'ben', null, 'team', 'Hello', 1, null), (3, '2024-01-02 10:02:00', 'ben', 'anna', null, 'Hi', null, null),
    (4, '2024-01-02 10:03:00', 'ben', 'anna', null, 'Oops', null, '2024-01-03')""")
rows = db.execute(open("messages.sql").read())
csv.writer(sys.stdout).writerows([[column[0] for column in rows.description], *rows])
END
}

slack_export() {
    mkdir -p export/general
    echo '[{"id":"C1","name":"general","members":["U1"]}]' >export/channels.json
    echo '[{"user":"U1","ts":"1704186000.000100","text":"Hello"}]' >export/general/2024-01-02.json
    python3 -m zipfile -c export.zip export
}

# Logs in by JSON-RPC, optionally writes to the robot, and waits for EXPECTED in the replies.
client() { # UID TOKEN EXPECTED [TEXT]
    local received='' part payload
    until exec 3<>/dev/tcp/127.0.0.1/5100; do sleep 0.2; done
    printf '{"jsonrpc":"2.0","id":"1","method":"connect","params":%s}' \
        '{"uid":"'"$1"'","token":"'"$2"'","deviceFlag":1}' >&3
    if [ $# -gt 3 ]; then
        payload=$(printf '{"type":1,"content":"%s"}' "$4" | base64 -w0)
        printf '{"jsonrpc":"2.0","id":"2","method":"send","params":%s}' \
            '{"channelId":"robot","channelType":1,"payload":"'"$payload"'"}' >&3
    fi
    while [[ $received != *"$3"* ]]; do
        read -r -t 30 -d '}' part <&3
        received+="$part}"
        echo "$part}"
    done
    exec 3>&-
}

can_login() { client "$1" "$2" '"reasonCode":1'; }
cannot_login() { client "$1" "$2" '"code":2,'; }

# Runs the program of features/embedding.md and chats with it.
chat_with_bot() {
    python3 bot.py &
    trap 'kill $!; wait' EXIT
    cannot_login anna wrong
    client anna apple '"fromUid":"robot"' hello
}

# Runs the viewer of features/rooms.md, which gets one message from the history and one live.
watch_room() {
    node examples/app/room.js anna apple launch >viewer.txt &
    trap 'kill $!' EXIT
    until grep -s 'host: Welcome' viewer.txt && grep '[0-9] watching' viewer.txt; do sleep 0.2; done
    curl -fsS 127.0.0.1:5001/message/send -d '{"from_uid": "guest", "channel_id": "launch", "channel_type": 9,
        "payload": "'"$(echo '{"type":1,"content":"Hello"}' | base64)"'"}'
    until grep 'guest: Hello' viewer.txt; do sleep 0.2; done
}

# Stands in for the tutorial's npm install: examples/app has the same packages.
link_packages() { ln -s "$REPOSITORY/examples/app/node_modules" .; }

# Does the "Try it" steps of the tutorial or a guide in Chromium.
drive() { node "$REPOSITORY/test/guides/drive.mjs" "$1"; }

# Runs the client code of a recipe with the adapter.
recipe() { node "$REPOSITORY/test/guides/recipes.mjs" "$1"; }

# Runs the webhook receiver of features/backend.md until it has the message that the page has sent.
receive_webhook() {
    python3 receiver.py >received.txt &
    trap 'kill $!' EXIT
    until grep -s 'anna.*Hello' received.txt; do sleep 0.2; done
}

# ---- start/go-live.md and the cases of wkim-setup. These run on the machines of machines.py.

AUTHORITY=/mnt/page/authority
# shellcheck disable=SC2034 # The cases use it.
SETUP=(wkim-setup chat.example.com --origin https://app.example.com --backups /srv/backups)

# Makes this copy of the host look like a bare machine, on which the packages are missing.
prepare_machine() {
    echo '10.0.0.1 chat.example.com mail.example.com' >>/etc/hosts
    rm -rf /usr/local/etc/wkim /var/lib/caddy/.local /var/lib/caddy/.config
    use_local_authority
    mkdir /var/lib/hidden
    cp /var/lib/dpkg/status /var/lib/hidden/
    tar -c --remove-files -f /var/lib/hidden/files.tar -P /etc/caddy/Caddyfile /etc/{default/prometheus*,prometheus/*.yml}
    hide_packages 'caddy|prometheus|prometheus-alertmanager'
    printf '#!/bin/bash\n. %s/test/guides/fixtures.sh\napt_stand_in "$@"\n' "$REPOSITORY" >/usr/local/sbin/apt-get
    chmod +x /usr/local/sbin/apt-get
}

hide_packages() { # PATTERN
    echo "$1" >/var/lib/hidden/names
    awk -v RS= -v ORS='\n\n' -v hidden="^Package: ($1)\n" '$0 !~ hidden' /var/lib/hidden/status >/var/lib/dpkg/status
}

# As Debian does, it starts a service when it has installed it.
apt_stand_in() {
    [ "$1" = install ] || return 0
    for word; do
        tr '|' '\n' </var/lib/hidden/names | grep -qxF -e "$word" || continue
        hide_packages "$(tr '|' '\n' </var/lib/hidden/names | grep -vxF "$word" | paste -sd '|')"
        dpkg-query -W -f '${Conffiles}\n' "$word" | while read -r file _; do
            [ -e "$file" ] || tar -xPf /var/lib/hidden/files.tar "$file"
        done
        systemctl start "$word"
    done
}

# Stands in for Let's Encrypt: Caddy runs the machine's Caddyfile, but signs with the only authority that the machine trusts.
use_local_authority() {
    [ -e $AUTHORITY.pem ] || openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=test \
        -addext keyUsage=keyCertSign -keyout $AUTHORITY.key -out $AUTHORITY.pem
    cp $AUTHORITY.pem /etc/ssl/certs/ca-certificates.crt
    install -m 644 $AUTHORITY.pem $AUTHORITY.key /etc/ssl/
    cat >/etc/ssl/local.caddy <<'END'
{
    local_certs
    skip_install_trust
    pki {
        ca local {
            root {
                cert /etc/ssl/authority.pem
                key /etc/ssl/authority.key
            }
        }
    }
}
import /etc/caddy/Caddyfile
END
    mkdir -p /etc/systemd/system/caddy.service.d
    cat >/etc/systemd/system/caddy.service.d/local.conf <<'END'
[Service]
ExecStart=
ExecStart=/usr/bin/caddy run --adapter caddyfile --config /etc/ssl/local.caddy
ExecReload=
ExecReload=/usr/bin/caddy reload --adapter caddyfile --config /etc/ssl/local.caddy --force
END
    systemctl daemon-reload
}

# Stands in for certbot.
install_nginx_certificate() {
    local folder=/etc/letsencrypt/live/chat.example.com
    mkdir -p $folder
    sign_certificate chat.example.com $folder/privkey.pem $folder/fullchain.pem
}

sign_certificate() { # NAME KEY CERTIFICATE
    openssl req -x509 -CA $AUTHORITY.pem -CAkey $AUTHORITY.key -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj "/CN=$1" \
        -addext "subjectAltName=DNS:$1" -addext basicConstraints=CA:FALSE -keyout "$2" -out "$3"
}

install_server() { # [VARIABLE=VALUE...]
    make -s -C "$REPOSITORY" -o server -o load install-server B="$BUILD" "$@"
}

# The node's port is taken for its first starts, and systemd has no limit at which it would give up.
unit_keeps_trying() {
    systemctl stop wkim
    systemd-run --unit=port-taken python3 -m http.server --bind 127.0.0.1 5200
    until ss -Hltn 'sport = 5200' | grep -q .; do sleep 0.1; done
    systemctl start --no-block wkim
    until [ "$(systemctl show --value -p NRestarts wkim)" -ge 1 ]; do sleep 0.1; done
    [ "$(systemctl show --value -p StartLimitIntervalUSec wkim)" = 0 ]
    systemctl stop port-taken
    until systemctl is-active -q wkim; do sleep 0.1; done
}

# drive.mjs serves the app. It keeps the key of its first visit, as a real back-end would.
drive_public() { # VISIT [STEPS]
    cp -n {/usr/local,}/etc/wkim/app.key /mnt/page/ 2>/dev/null || [ -e /mnt/page/app.key ]
    sign_certificate app.example.com ~/app.pem ~/app.crt
    mkdir -p ~/.pki/nssdb
    for root in "$AUTHORITY"*.pem; do certutil -d sql:"$HOME/.pki/nssdb" -A -t C -n "$root" -i "$root"; done
    printf '#!/bin/sh\nexec %s --host-resolver-rules="MAP app.example.com 127.0.0.1:3443" "$@"\n' "${CHROMIUM:-/usr/bin/chromium}" >~/chromium
    chmod +x ~/chromium
    SITE=https://app.example.com VISIT=$1 CHROMIUM=~/chromium drive "${2:-go-live}"
}

only_caddy_is_public() {
    [ "$(ss -Hltn | awk '$4 !~ /^127\./ { sub(/.*:/, "", $4); print $4 }' | sort -nu | xargs)" = '80 443' ]
    curl -fsS https://chat.example.com/im/readyz
}

prometheus_reads() { # NODES
    until promtool query instant http://127.0.0.1:9090 'count(wkim_ready{instance=~"10.*"} == 1)' | grep "=> $1 "; do sleep 1; done
    # The first node's former address has to go before WkimNodeDown fires for it, which takes a minute.
    timeout 60 sh -c 'until promtool query instant http://127.0.0.1:9090 "$0" | grep "=> $1 "; do sleep 1; done' 'count(up{job="wkim"})' "$1"
}

alerts_are_wired() {
    until curl -fsS 127.0.0.1:9090/api/v1/rules | grep -o WkimBackupOld; do sleep 0.2; done
    until curl -fsS 127.0.0.1:9090/api/v1/alertmanagers | jq -e '.data.activeAlertmanagers[0]'; do sleep 0.2; done
    curl -fsS 127.0.0.1:9093/api/v2/status | grep -o you@example.com
    only_caddy_is_public
}

# These two stand in for scp.
send_join_file() { cp /var/lib/wkim-setup/wkim-join.tar.gz /mnt/page/; }
receive_join_file() { cp /mnt/page/wkim-join.tar.gz ~; }

config_file() { systemctl cat wkim | sed -n 's/^ExecStart=.* --config //p'; }

survives_without_this_node() { # VISIT
    until wkim-server status --ok-to-stop -c "$(config_file)"; do sleep 0.5; done
    systemctl stop wkim
    drive_public "$1"
    systemctl start wkim
}

# Everything that wkim-setup could change, apart from the data of a running node.
machine_state() {
    find /etc/{wkim*,caddy,prometheus,default,systemd/system,passwd} /usr/local/etc /var/lib/{wkim-setup,dpkg/status} /srv/backups \
        -printf '%p %u %m %s %T@\n' 2>/dev/null || true
    ls -A /mnt/share
    systemctl show -p MainPID -p ActiveState wkim caddy nginx prometheus
}

changes_nothing() { # COMMAND...
    local before
    before=$(machine_state)
    "$@"
    diff <(echo "$before") <(machine_state)
}

fails_with() { # TEXT COMMAND...
    local output
    if output=$("${@:2}" 2>&1); then echo "it did not fail: $output"; return 1; fi
    echo "$output"
    [[ $output == *"$1"* ]]
}

refuses() { changes_nothing fails_with "$@"; }

# Kills the command and its programs as soon as it prints the step with this text.
kill_at() { # TEXT COMMAND...
    local line process
    exec 3< <(exec setsid "${@:2}" 2>&1)
    process=$!
    while read -r line <&3 && [[ $line != \[*"$1"* ]]; do echo "$line"; done
    [ -n "$line" ]
    kill -KILL -- "-$process"
    cat <&3
}

# Sends a message, and prints its sequence number.
next_seq() {
    api "$(config_file)" /message/send -d '{"from_uid": "anna", "channel_id": "team", "channel_type": 2, "payload": "aGk="}' >&2
    api "$(config_file)" '/channel/max_message_seq?channel_id=team&channel_type=2' | jq .message_seq
}

# shellcheck source=test/guides/cluster.sh
. "${BASH_SOURCE[0]%/*}/cluster.sh"
# shellcheck source=test/guides/changes.sh
. "${BASH_SOURCE[0]%/*}/changes.sh"
