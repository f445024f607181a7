#!/bin/bash
# The fixtures of setup-cluster.md and setup-loss.md. Machine 9 stands for the internet: it has Pebble, which is Let's
# Encrypt's own test authority, the receiver of the alerts, the browser and the back-end.

# Gives the name a DNS record for each of these machines. From /etc/hosts, Chromium would take only one address.
point_name_at() { # NUMBER...
    sed -i /chat.example.com/d /etc/hosts
    rm -f /etc/resolv.conf
    echo 'nameserver 127.0.0.1' >/etc/resolv.conf
    systemd-run -u dns pebble-challtestsrv -dns01 127.0.0.1:53 -management 127.0.0.1:8055 -http01= -https01= -tlsalpn01= -defaultIPv4= -defaultIPv6=
    local records
    records=$(jq -nc '{host: "chat.example.com", addresses: $ARGS.positional}' --args "${@/#/10.0.0.}")
    until curl -fsS 127.0.0.1:8055/add-a -d "$records"; do sleep 0.2; done
    [ "$(getent ahostsv4 chat.example.com | grep -c STREAM)" = $# ]
}

start_internet() {
    prepare_machine
    echo '10.0.0.9 acme.example.com' >>/etc/hosts
    sign_certificate acme.example.com ~/acme.key ~/acme.crt
    jq -n --arg home ~ '{pebble: {listenAddress: ":14000", managementListenAddress: ":15000", httpPort: 80, tlsPort: 443,
        certificate: "\($home)/acme.crt", privateKey: "\($home)/acme.key"}}' >~/pebble.json
    systemd-run -u pebble -E PEBBLE_VA_NOSLEEP=1 -E PEBBLE_WFE_NONCEREJECT=0 -E PEBBLE_AUTHZREUSE=0 pebble -config ~/pebble.json
    until curl -fsS https://acme.example.com:15000/roots/0 >"$AUTHORITY-acme.pem"; do sleep 0.2; done
    cat "$AUTHORITY-acme.pem" >>/etc/ssl/certs/ca-certificates.crt
    cat >~/receiver.py <<'END'
import http.server, json

class Receiver(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        for alert in json.loads(self.rfile.read(int(self.headers["Content-Length"])))["alerts"]:
            with open("/mnt/page/alerts", "a") as log:
                print(alert["status"], alert["labels"]["alertname"], alert["labels"].get("instance", ""), file=log)
        self.send_response(200)
        self.end_headers()

http.server.HTTPServer(("10.0.0.9", 8000), Receiver).serve_forever()
END
    systemd-run -u receiver python3 ~/receiver.py
    cat >/mnt/page/receivers.yml <<'END'
route: {receiver: operator, group_by: [alertname, instance], group_wait: 1s}
receivers: [{name: operator, webhook_configs: [{url: "http://10.0.0.9:8000/"}]}]
END
}

# A bare machine with the server installed, whose Caddy asks Pebble.
new_machine() { # [VARIABLE=VALUE...]
    prepare_machine
    echo '10.0.0.9 acme.example.com' >>/etc/hosts
    cat "$AUTHORITY-acme.pem" >>/etc/ssl/certs/ca-certificates.crt
    sed -i 's|local_certs|acme_ca https://acme.example.com:14000/dir|' /etc/ssl/local.caddy
    install_server "$@"
}

through() { # NUMBER PATH [CURL_OPTION...]
    curl -sS --resolve "chat.example.com:443:10.0.0.$1" "https://chat.example.com$2" "${@:3}"
}

back_end_sends() { # NUMBER
    through "$1" /api/message/send -f -H "token: $(cat /mnt/page/manager.token)" \
        -d '{"from_uid": "shop", "channel_id": "orders", "channel_type": 2, "payload": "aGk="}'
}

# The back-end knows only the name. Once the cluster has noticed a loss, no call fails.
back_end_goes_on() {
    local send=(curl -fsS https://chat.example.com/api/message/send -H "token: $(cat /mnt/page/manager.token)"
        -d '{"from_uid": "shop", "channel_id": "orders", "channel_type": 2, "payload": "aGk="}')
    until "${send[@]}"; do sleep 0.5; done
    for _ in 1 2 3 4 5 6; do "${send[@]}"; done
}

await_status_healthy() { until wkim-server status -c "$(config_file)"; do sleep 0.5; done; }

count_backups() { find /srv/backups/wkim -maxdepth 1 -name 'auto-*' | wc -l; }

# Makes the backups a day older, and notes how many there are.
a_day_passes() {
    for path in /srv/backups/wkim/auto-*; do
        local name=${path##*/auto-}
        mv "$path" "/srv/backups/wkim/auto-$(date -ud "${name%T*} -1 day" +%F)T${name#*T}"
    done
    count_backups >/mnt/page/backups-before
}

# The first starts what the timer would, and the second waits for its end.
night_begins() {
    systemctl is-active -q wkim-backup.timer
    systemctl start --no-block "$(systemctl show --value -p Unit wkim-backup.timer)"
}
night_ends() {
    while systemctl list-jobs | grep -q wkim-nightly; do sleep 0.2; done
    [ "$(systemctl show --value -p Result wkim-nightly)" = success ]
}

one_backup_was_made() {
    [ "$(count_backups)" = $(($(cat /mnt/page/backups-before) + 1)) ]
    wkim-server check-backup "$(wkim-backup --newest /srv/backups/wkim)"
}

alertmanagers_are() { # COUNT
    until curl -fsS 127.0.0.1:9093/api/v2/status | jq -e ".cluster | .status == \"ready\" and (.peers | length) == $1"; do sleep 0.5; done
}

browser_chats() {
    local before
    touch ~/rounds
    before=$(wc -c <~/rounds)
    until [ "$(wc -c <~/rounds)" -ge $((before + 2)) ]; do
        systemctl is-active -q browser || { journalctl --no-pager -n 40 -u browser; return 1; }
        sleep 0.5
    done
}

start_browser() {
    systemd-run -u browser --same-dir -E HOME -E PATH -E REPOSITORY -E CHROMIUM -E no_proxy \
        bash -ec '. "$REPOSITORY/test/guides/fixtures.sh"; drive_public 1 keep-chatting; touch ~/ended'
    browser_chats
}

alert_arrives() { # NUMBER
    until grep "firing WkimNodeDown 10.0.0.$1:" /mnt/page/alerts; do sleep 1; done
}
