# Configuration of wkim-server: every key that has an effect, with its default or an example.  All are
# commented out, so that the built-in values apply, also after an upgrade.  Remove the # of a key to set it.
# Other keys of WuKongIM are accepted; `wkim-server check-config -v` marks them "no effect".
#
# A value is taken from the command line (--set key=value), else from the environment
# (cluster.nodeId is WK_CLUSTER_NODEID), else from this file, else its default.
#   durations  500ms 90s 5m 1h30m 30d 1w      sizes  1048576 64KB 16MiB 1GB      bool  true false
# Check a changed file with: wkim-server check-config --config wk.yaml

# ---- general ----------------------------------------------------------------------------------
#mode: debug                      # debug, release, bench, test; log level and /docs depend on it
#compat: [wukongim2]              # for programs that were written for WuKongIM (docs/operations/dialects.md)
#rootDir: /var/lib/wukongim       # default: $HOME/wukongim
#dataDir: /var/lib/wukongim/data  # default: <rootDir>/data
#tokenAuthOn: true                # false: anybody signs in as anybody, without a token of POST /user/token
#disableEncryption: false         # true: payloads are not encrypted
#disableJSONRPC: false
#disableCMDMessageSync: false     # true: POST /message/sync answers an empty list
#stress: false                    # true: load test routes are open, tokenAuthOn counts as false
#whitelistOffOfPerson: true       # false: person channels check the receiver's allowlist
#connIdleTime: 3m                 # a silent connection is closed after this

# ---- listeners --------------------------------------------------------------------------------
#addr: tcp://0.0.0.0:5100         # apps
#wsAddr: ws://0.0.0.0:5200        # browsers
#wsCompression: false             # permessage-deflate for clients that offer it
#wssAddr: wss://0.0.0.0:5210      # browsers, TLS
#wssConfig:
#  certFile: /etc/wukongim/cert.pem
#  keyFile: /etc/wukongim/key.pem
#tlsAddr: tls://0.0.0.0:5110      # apps, TLS
#tlsConfig:
#  certFile: /etc/wukongim/cert.pem
#  keyFile: /etc/wukongim/key.pem
#httpAddr: 0.0.0.0:5001           # HTTP API for your back-end, which needs managerToken
#httpOn: true                     # false: no HTTP API, for programs that embed a service
#httpOpen: false                  # true: without a managerToken, anybody may read and change everything
#httpSameOrigin: false            # true: refuse web pages of other origins, as wkim-server dev does
#managerToken: change-me          # a random secret for the header "token"; without it, one is generated in <rootDir>/manager.token
#previousManagerToken: ""         # the old one, while callers change to a new managerToken
#managerUID: ____manager          # the name that managerToken acts as
proxyProtocol:
  # Load balancers whose PROXY header and X-Forwarded-For are believed.  Empty: anyone's.
  #trusted: [127.0.0.1]

# ---- addresses told to clients by /route ------------------------------------------------------
external:
  #ip: 203.0.113.7                # default: the host in the request to /route, or this machine's
  #tcpAddr: im.example.com:5100
  #wsAddr: ws://im.example.com:5200
  #wssAddr: wss://im.example.com:443
  #apiUrl: http://im.example.com:5001
  #managerAddr: im.example.com:5300   # shown by /varz
  #watchUrl: https://im.example.com/im   # the client API's public address, which the verdict watches
  #proxyAddr: 127.0.0.1:443       # this machine's proxy for that address
#intranet:
#  tcpAddr: 10.0.0.1:5100          # answered by /route?intranet=1

# ---- console, demo ----------------------------------------------------------------------------
manager:
  #on: true
  #addr: 0.0.0.0:5300             # console, its API, /metrics
  #allUsers: true                 # also list users without a stored token, and match names
  #certificateWarning: 336h       # a certificate that expires sooner degrades the verdict
demo:
  #on: false
  #addr: 0.0.0.0:5172
  #robot: true                    # the account echo-robot answers; created when the page is opened
  #clientApiUrl: /im              # with clientApi.addr behind a proxy (examples/app/README.md)
  #backendUrl: /app               # signs the demo's users in
  #openSignIn: false              # true: anybody signs in under any name, as in wkim-server dev
auth:
  # Console accounts: name:password:* or name:password:[resource:actions,...]
  # Instead of a password its hash may stand here: wkim-server hash-password
  # Without any, admin may do everything, with the password in <rootDir>/admin.password,
  # and guest (password guest) sees health, slots and charts.
  #users:
  #  - "admin:change-me:*"
  #  - "viewer:change-me:[*:r]"
jwt:
  #secret: change-me              # default: made at the first start, kept in <rootDir>/jwt.secret
  #previousSecret: ""             # the old one, whose sessions stay valid
  #expire: 30d
  #issuer: wukongim
clientJwt:                        # clients may sign in with a JWT (docs/features/sign-in.md)
  #keys: ["2026:ES256:public.pem"] # id:algorithm:file; implies tokenAuthOn
  #jwks: keys.json                # file or URL of a provider's keys; implies tokenAuthOn
  #jwksRefresh: 5m
  #issuer: https://example.com    # required iss
  #otherIssuers: [example.com]
  #audience: chat                 # required aud
  #otherAudiences: [chat-ios]
  #audienceClaim: aud
  #uidClaim: sub
  #profileClaims: true            # name and picture fill the profile (docs/features/people.md)
  #closeOnExpiry: true            # close a connection when its token expires

# ---- what clients may send (docs/features/access.md) ---------------------------------------------------
clients:
  #channelTypes: [1, 2, 9]        # lists and blocks hold for all of these types; empty: any type
  #systemContent: false           # false: no commands, system notices or push titles
  #startChats: true               # false: users stay in the chats that the back-end makes
  #newChatsPerHour: 30            # first messages to other people, per user; 0: no limit
  #groupAddsPerHour: 400          # strangers added to groups; 0: everybody counts as a new chat
  #emptyChatsPerHour: 100         # chats without messages that get settings; 0: no limit
  #adminsModerate: true           # admins may lift bans, and mute in the back-end's groups
  #reportsPerHour: 60             # reported messages, per user; 0: no limit

# ---- client API and attachments ---------------------------------------------------------------
clientApi:                        # clients call it with their own token (docs/features/client-api.md)
  #addr: 127.0.0.1:5400           # needs tokenAuthOn
  #onSockets: false               # true: also reachable through the clients' WebSockets
  #origins: ["https://app.example.com"]
  #requestsPerSecond: 20          # per user and node
  #notifyCmd: false               # announce changes as commands, for the mobile SDKs
  #selfService: false             # profiles, blocks, reports and groups (docs/features/people.md)
  #streams: false                 # clients stream text and stop answers (docs/features/streams.md)
  #page: false                    # serve the element <wkim-chat> at /chat/embed.js
push:                             # notifications for offline devices (docs/features/push.md)
  #httpAddr: http://127.0.0.1:5400
  #inProcess: false               # for programs that embed the node and handle msg.push themselves
  #maxAge: 1h                     # older messages are not pushed
  #badge: false                   # add the user's unread total
files:                            # attachments, in a folder or a bucket (docs/features/attachments.md)
  #dir: files                     # relative: under rootDir; the nodes of a cluster must share it
  #publicUrl: https://example.com/im  # the client API as clients reach it
  #maxSize: 100MiB
  #bytesPerDay: 1GiB              # signed upload bytes per user; 0: no limit
  #minCharge: 0                   # a smaller upload counts as this much of bytesPerDay
  #deleteAfter: 7d                # the bytes stay so long after the last message; 0: for good
  #linkExpire: 15m
  #s3:
  #  publicUrl: https://s3.example.com
  #  region: us-east-1
  #  bucket: chat
  #  accessKey: change-me
  #  secretKey: change-me
  #  sessionToken: change-me      # only with temporary credentials
  #  pathStyle: true
  #  proxyStripsPath: false
  #  conditionalWrites: true

# ---- logs -------------------------------------------------------------------------------------
logger:
  #level: 0                       # 0: by mode, or debug, info, warn, error
  #dir: logs                      # relative: under rootDir; info.log, warn.log, error.log
  #traceOn: false                 # this and loki only change what /varz/setting shows
  #loki:
  #  url: http://127.0.0.1:3100
log:
  #maxSize: 100MB                 # a file is rotated beyond this
  #maxBackups: 10
  #maxAge: 30d
  #format: console                # standard output: console or json
#trace:
#  prometheusApiUrl: http://127.0.0.1:9090   # the console reads long charts from it

# ---- limits -----------------------------------------------------------------------------------
limits:
  #shards: 0                      # threads; 0: one per core but one, at least one
  #coalesceDelay: 1ms             # gather input this long while many clients each send little; 0: never
  #wsThreads: 0                   # for WebSocket and TLS clients; 0: half of the cores, at most 16
  #httpThreads: 0                 # for the HTTP API; 0: half of the cores, at most 4
  #maxHttpBody: 10MiB             # largest body of an HTTP request
  #maxHttpRequests: 4096          # HTTP requests under way; beyond: 503
  #maxHttpMemory: 160MiB          # of unanswered requests; beyond: the oldest incomplete ones get 503.
                                  # As much again for responses; beyond: long reads wait.
                                  # The default is per HTTP thread, and at most 1/12 of the memory
  #maxHttpConnections: 10000      # at most a quarter of the descriptors; beyond: idle ones are closed
  #httpRequestTimeout: 10s        # to receive a request, plus 1s for each 16 KiB; beyond: 408.
                                  # Also for a client that has stopped reading its response
  #maxConnections: 100000         # default: the limit of open files, less 1024 for everything else
                                  # At most an eighth may be waiting for login; beyond: the oldest of
                                  # these is closed.  At most a quarter may be visitors without a token.
  # Against abuse; 0: no limit.  wkim_rate_limited_total counts the refusals.
  #maxConnectionsPerUser: 10      # of one uid; one more is answered CONNACK 22
                                  # A visitor without a token has 8 at most.
  #maxConnectionsPerIp: 200       # of one address; one more is closed
  #connectRate: 0                 # new connections per second; one more is closed
  #sendPerSecond: 50              # SENDs of one connection; one more is answered SENDACK 22
  #sendPerSecondPerUser: 100      # the same for all connections of a user, on all nodes
  #userBudgets: [assistant:100]   # uid:factor, for bots: multiplies their rates and budgets
  #roomCopiesPerSecond: 2000000   # messages of a live room times its viewers on one node
  #maxPayload: 1MiB               # largest frame of a client
  #maxUnacked: 1000               # messages awaiting RECVACK per connection; then it is closed.
                                  # Not set: eight times as many while none is older than 2 s.
  #loginTimeout: 10s              # from connection to login, TLS and WebSocket handshakes included
  #loginMemory: 64MiB             # of all connections before login; beyond: the oldest is closed
  #clientMemory: 0                # output and messages that wait for clients which do not read or
                                  # acknowledge; beyond: those that hold most are closed, and sync
                                  # when they are back.  0: a share of the memory of the host or
                                  # cgroup.  Each shard has an even part.
  #traceMemory: 8MiB              # recent deliveries that GET /message/trace reports; 0: none

#userMsgQueueMaxSize: 0           # older name of limits.maxUnacked, which wins

# ---- messages ---------------------------------------------------------------------------------
message:
  #idempotent: true               # a repeated client_msg_no is stored once and gets the same answer
  #editWindow: 24h                # how long the author may edit
  #revokeWindow: 2m               # the same for recalls
api:
  #batch: true                    # /user/token/batch and /channel/batch
  #debug: false                   # true: /debug/config, /debug/cluster and /debug/diagnostics
  #metrics: false                 # true: /metrics on the HTTP API too
  #sendAsync: false               # true: POST /message/send answers before the message is stored
cmd:
  #legacyChannelId: true          # ids of command channels as v2 stored them
proto:
  #maxVersion: 5                  # 6: 64-bit message_seq for clients that ask for it
  #namedSystemSender: false       # true: in JSON-RPC, the system account's fromUid is not empty
event:
  #allowOrphan: false             # true: events for an unknown client_msg_no are accepted
  #pushPrivate: false             # false: private events go to their from_uid only
streamCache:                      # events on messages
  #maxMemorySize: 100MiB          # 0: no limit
  #maxStreams: 10000              # messages with events held in memory; 0: no limit
  #maxChunksPerStream: 0          # deltas of one message; 0: no limit
  #streamTimeout: 30m             # idle streams leave memory and stay stored; 0: never
  #cleanupInterval: 5m            # how often idle streams are removed from memory
  #chunkInactivityTimeout: 45s    # ends a stream without an event for this long; 0: never
messageRetry:
  #on: true                       # false: a connection gets each message only once
  #interval: 60s                  # send again when the client does not acknowledge
  #scanInterval: 30s
  #maxCount: 5
tag:
  #expire: 20m                    # receiver lists of channels without messages leave memory
conversation:
  #on: true                       # false: none are created, none are shown
  #userMaxCount: 1000
  #countQuiet: false              # true: messages without red_dot also raise unread counts and badges
  #cacheSize: 64MiB               # cache for unread totals, badges and incremental lists; 0: none
channel:
  #cacheCount: 262144             # channels kept in memory, at least 16 per slot; one with a long history
                                  # counts as up to 24
  #createIfNoExist: true          # false: a SEND to a group nobody created gets reason 5
  #history: all                   # joined: the history and search hide what was sent before a member
                                  # joined
  #subscriberCompressOfCount: 0   # gzip the receivers of msg.offline above this; 0: never
  #onlineCmdChannelId: systemcmdonline   # channel of commands to all online users
customerService:
  #visitorsSuffix: ___vstr        # such a uid, its device id and each name in its SENDs have 255 bytes
  #visitorsOn: false              # true: anybody signs in as a visitor, without a token
  # With tokenAuthOn, what all visitors of a node may send together; 0: no limit.  Beyond it they are
  # read more slowly; who would have to wait more than a second is answered SENDACK 22.
  #visitorsSendPerSecond: 1000    # 64 PINGs or RECVACKs count as one; a large channel takes 256 receivers for each
  #visitorsBytesPerSecond: 512KiB # one user or channel gets an eighth of it, 64KiB at least
  #visitorsMaxPayload: 64KiB      # of one message; beyond: SENDACK 11

# ---- webhook ----------------------------------------------------------------------------------
webhook:
  #httpAddr: http://127.0.0.1:8090/v1/webhook
  #grpcAddr: 127.0.0.1:6979       # wins over httpAddr
  #inProcess: false               # for programs that embed the node and handle the events themselves
  #inProcessEvents: [msg.report]  # the same for these events, also beside an address
  #grpcTls:
  #  on: false                    # any of the keys below also switches TLS on
  #  caFile: /etc/wkim/hook-ca.pem
  #  certFile: /etc/wkim/client.pem
  #  keyFile: /etc/wkim/client-key.pem
  #  serverName: hooks.example.com
  #msgNotifyEventPushInterval: 500ms
  #msgNotifyEventCountPerPush: 100
  #msgNotifyEventRetryMaxCount: 0 # tries per request; 0: see maxAge
  #maxAge: 72h                    # requests that still fail then go to <dataDir>/webhook-dead
  #focusEvents: [msg.offline, msg.notify, user.onlinestatus, group.change, msg.report, msg.stream]   # default: all but msg.stream, user.session.status and agent.loop_limit; msg.push: see push
  # A message that is deleted before its msg.notify has left is not told.
  #secret: change-me              # adds X-WK-Signature (HMAC-SHA256 of the body) and X-WK-Delivery
  #previousSecret: ""             # the old one: it signs X-WK-Signature, and secret X-WK-Signature-Next
  #requestTimeout: 30s
  #workers: 16                    # requests under way per event and shard
  #queueMaxBytes: 1GB             # waiting records; beyond: <dataDir>/webhook-dead
  # With tokenAuthOn, events of visitors and of channels that are open to them (chats with a visitor,
  # types 3, 6, 10, 11) wait apart and delay no others.  They have the workers of one shard and an
  # eighth of queueMaxBytes for themselves, but share webhook-dead.  A visitor whom you add to a group
  # counts as a user there.
  #deadMaxBytes: 256MB            # size of webhook-dead; beyond: the oldest requests are dropped
                                  # (see GET /manager/v1/webhooks/dead)
  #offlineUidBatchSize: 0         # receivers per msg.offline; 0: all in one request
  #unreadAfter: 0                 # msg.unread for a chat that is unread for so long; 0: never
  #before_send:                   # moderation before delivery, see docs/features/moderation.md
  #  enabled: false
  #  http_addr: http://127.0.0.1:8090/moderate
  #  secret: ""                   # signs these requests instead of webhook.secret
  #  timeout: 500ms
  #  on_timeout: deny             # or allow
  #  on_error: deny               # or allow
  #  max_in_flight: 256           # further messages are refused
#agent:
#  webhook:
#    httpAddr: http://127.0.0.1:8090/v1/agent   # for messages to agent channels

# ---- plugins ----------------------------------------------------------------------------------
# Executables named *.wkp in <rootDir>/plugins are started and kept running (docs/features/plugins.md).
#plugin:
#  timeout: 1s                    # for the Send hooks of all plugins together
#  failOpen: []                   # filters that are skipped when they fail or are not connected
#  required: []                   # filters that are needed even before they are installed
#  maxFrame: 64MiB                # a plugin that sends a larger frame is disconnected
#  socketPath: /run/wukongim/plugins.sock   # default: <rootDir>/run/wukongim.sock
#  install: []                    # URLs of plugins to download at the start

# ---- data source ------------------------------------------------------------------------------
# Your own HTTP service.  The server asks it by POST, for example
# {"cmd":"getSubscribers","data":{"channel_id":"g","channel_type":2}}.  Without membersOn it only asks
# for system accounts (getSystemUIDs).
datasource:
  #addr: http://127.0.0.1:8090/v1/datasource
  #inProcess: false               # for programs that embed the node and answer by themselves
  #membersOn: false               # true: subscribers, black and white lists come from there
  #channelInfoOn: false           # true: also the flags ban, disband and large; needs membersOn
  #cacheExpire: 60s               # how long an answer is kept; a failure is kept for 5s
  #cacheMaxBytes: 128MiB          # answers kept (16 bytes and the uid per member); visitors have a quarter more
  #requestTimeout: 3s             # then the last answer is used; without one a SEND gets reason 15
  #maxRequests: 64                # questions under way
  #maxAnswer: 32MiB               # larger ones are refused

# Webhooks, moderation, the data source and other outgoing connections also trust these CAs.
#outbound:
#  caFile: /etc/wkim/company-ca.pem

# ---- node, storage ----------------------------------------------------------------------------
cluster:
  #nodeId: 1001                   # 1..1023, part of every message id; leave it out to join with --join
  #slotCount: 64                  # fixed when the cluster is created
  # For several nodes, each of which then serves clients and calls:
  #initNodes: [1001@10.0.0.1, 1002@10.0.0.2, 1003@10.0.0.3]   # the same list on every node
  #                               # a node that has data is started first, or the others use --join
  #seed: [10.0.0.1]               # instead, to join a running cluster: some of its nodes (--join)
  #discovery:                     # needs joinToken; who has no initNodes joins the nodes that it finds
  #  dns: [wkim.example.com]      # names with an address for each node, such as a headless service
  #  refresh: 10s                 # so often they are looked up; a failure removes no node
  #  ttl: 15s                     # how long a dead node stays in etcd or ZooKeeper
  #  etcd:                        # see docs/operations/discovery.md
  #    endpoints: ["https://10.0.0.9:2379"]
  #    prefix: /wkim/nodes        # one for each cluster
  #    username: ""
  #    password: ""
  #    caFile: ""                 # empty: the CAs of the system
  #    certFile: ""               # with keyFile, for mutual TLS
  #    keyFile: ""
  #  kubernetes:
  #    service: wkim              # in a pod, the other keys can stay empty
  #    namespace: ""
  #    portName: ""
  #    apiUrl: ""
  #    tokenFile: ""
  #    caFile: ""
  #  zookeeper:
  #    servers: ["10.0.0.9:2181"]
  #    path: /wkim/nodes          # one for each cluster
  #slotReplicaCount: 3            # copies of everything, as far as there are nodes; later: wkim-server replicas N
  #channelReplicaCount: 3         # channels live in slots: another value only causes a warning
  #zone: eu-west-1a               # replicas are spread over the zones
  #role: replica                  # proxy: serves clients and holds no data
  #apiUrl: http://10.0.0.1:5001   # where tools reach the HTTP API of this node
  #addr: tcp://0.0.0.0:11110      # listener for other nodes
  #serverAddr: 10.0.0.1:11110     # where others reach this node; default: as in initNodes, or found
  #reqTimeout: 10s                # a request that another node has to answer fails after this
  #startTimeout: 0                # a server that is not ready after this ends with code 75; 0: it waits
  #fenceTimeout: 10s              # a node that reaches no other for so long closes its clients: they go elsewhere
  #joinToken: ""                  # a secret that all nodes share
  #previousJoinToken: ""          # the old one, while the nodes change to a new joinToken
  #joinTokenOptional: false       # true while a running cluster gets its first joinToken
  #revision: ""                   # any text; the verdict names a node that has another
  #tls:                           # between nodes; all three or none
  #  caFile: /etc/wukongim/nodes-ca.pem
  #  certFile: /etc/wukongim/node.pem
  #  keyFile: /etc/wukongim/node.key
#backup:
#  dir: /mnt/backups              # of `wkim-server backup NAME`; default: <rootDir>/backups
storage:
  #requireDataDir: false          # true: no start without the data, as when its disk is not mounted
  #sync: true                     # false: acknowledged messages may be lost when the machine fails
  #lockTimeout: 60s               # wait while another process uses dataDir; default: fail at once
  #segmentSize: 64MiB             # a log segment is closed beyond this
  #logSize: 256MiB                # size of the log at which state is flushed
  #reserve: 256MiB                # with less free space new data is refused; reads and deletes work.
                                  # On disks below 5 GiB: a twentieth of the disk.  0: no limit
  #memtableSize: 64MiB            # state kept in memory before it is written out
  #writeThreads: 0                # insert rows; 0: one below 8 cores, otherwise one per shard up to 16
  #compression: lz4               # lz4, zstd (a tenth less space, a tenth more CPU) or none
  #cacheSize: 128MiB              # block cache
  #verifyInterval: 168h           # check the tables and compare the replicas; 0: on request or after damage
  #verifyRate: 32MiB              # read per second by that check
retention:                        # removal of old messages; numbers are never given out again
  #on: true                       # the three limits below need this line; false: a channel's limits
                                  # do not apply either, and expired messages are only hidden
  #maxAge: 0                      # older messages are removed, such as after 365d; 0: no limit
  #maxMessages: 0                 # number of newest messages that a channel keeps; 0: no limit
  #maxBytes: 0                    # per channel, before compression; 0: no limit
  #forgetAfter: 30d               # dead letters and traces of removed data end; 0: never
  #keepAbuseRecords: true         # blocks, bans, mutes and open reports outlive an erasure
  #scanInterval: 1m               # pause between two passes over the channels
  #clockStepDelay: 24h            # deletion by age waits up to so long after the clock jumps forward
  #purgeAfter: 30d                # removed text has left the disk after this long
  #batchSize: 128                 # channels checked in one step
  #maxTrimMessages: 1000          # messages removed in one step
feed:                             # the change feed, see docs/features/feed.md
  #on: false                      # the same on every node
  #maxAge: 72h                    # older changes leave the feed
  #maxBytes: 64MiB                # per slot
search:
  #on: false                      # full-text search; also switches the change feed on
  #fields: []                     # indexed payload fields; empty: content and name
