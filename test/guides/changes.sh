#!/bin/bash
# Users of a server from wkim-setup, for setup-changes.md and ../compat/setup-upgrade.md. They are many enough to
# reach every node, because a token is checked by the leader of its user's slot.

CHAT_USERS=(user{1..12})
# shellcheck disable=SC2034 # The cases use it.
FOLDER=/usr/local/etc/wkim

# A token as a back-end signs it.
jwt() { # KEY_FILE UID
    local text
    text=$(printf '{"alg":"HS256","kid":"app"}' | basenc --base64url -w0 | tr -d =)
    text+=.$(printf '{"sub":"%s","aud":"chat","exp":%d}' "$2" $((EPOCHSECONDS + 3600)) | basenc --base64url -w0 | tr -d =)
    echo "$text.$(printf %s "$text" | openssl dgst -sha256 -hmac "$(cat "$1")" -binary | basenc --base64url -w0 | tr -d =)"
}

as_user() { # NAME KEY_FILE UID PATH FIELDS
    curl -fsSL "https://$1/im$4" -H "Authorization: Bearer $(jwt "$2" "$3")" -H "X-WK-Uid: $3" -H 'X-WK-Device-Flag: 1' \
        -d '{"channel_id": "'"$3"'", "channel_type": 1, '"$5"'}'
}

# Each user sends itself a file that holds its uid.
send_files() { # NAME KEY_FILE
    local user upload id
    for user in "${CHAT_USERS[@]}"; do
        upload=$(as_user "$1" "$2" "$user" /file/upload '"size": '${#user}', "content_type": "text/plain", "for_message": true')
        curl -fsSL -X PUT "$(jq -r .url <<<"$upload")" -H 'Content-Type: text/plain' -H 'If-None-Match: *' --data-binary "$user"
        id=$(jq -r .file_id <<<"$upload")
        api "$(config_file)" /message/send -d '{"from_uid": "'"$user"'", "channel_id": "'"$user"'", "channel_type": 1, "payload": "aGk=",
            "file_ids": ["'"$id"'"]}'
        echo "$user $id" >>/mnt/page/files
    done
}

# Each user signs in and gets every file so far, from a link that begins with PREFIX.
files_load() { # NAME KEY_FILE [PREFIX]
    local user id url
    [ -s /mnt/page/files ]
    while read -r user id; do
        url=$(as_user "$1" "$2" "$user" /file/links '"file_ids": ["'"$id"'"]' | jq -er '.links[0].url')
        [[ $url == "${3:-https://}"* ]]
        [ "$(curl -fsSL "$url")" = "$user" ]
    done </mnt/page/files
}

nobody_signs_in() { # NAME KEY_FILE
    local user
    for user in "${CHAT_USERS[@]}"; do fails_with 401 as_user "$1" "$2" "$user" /file/list '"limit": 1'; done
}

admitted_origins() { # NAME
    local app
    for app in app other; do
        curl -sS -o /dev/null -w '%header{access-control-allow-origin} ' -X OPTIONS -H "Origin: https://$app.example.com" \
            -H 'Access-Control-Request-Method: POST' "https://$1/im/conversation/list"
    done | xargs
}

# The verdict follows a restart or a reload after a moment.
nodes_agree() {
    until wkim-server status -c "$(config_file)" >~/status && ! grep -i 'differ' ~/status; do sleep 0.5; done
}

process_of_node() { systemctl show --value -p MainPID wkim; }

# That build has no pages, so today's stand in for them.
install_previous_release() {
    make -s -C "$REPOSITORY/build/compat/6484a553" -o server -o load install-server
    cp -R "$REPOSITORY/build/web/chatdemo" /usr/local/share/wkim/
    [ "$(wkim-server version)" = 'wkim-server 0.10.0' ]
}

replace_program() { # INSTALLER [OPTION_OF_STATUS]
    "$1"
    systemctl daemon-reload
    wkim-server check-config -c "$(config_file)"
    until wkim-server status "${@:2}" -c "$(config_file)"; do sleep 0.5; done
    systemctl restart wkim
    await_status_healthy
}
