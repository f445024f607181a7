-- Posts one word to each of N answers in turn.  wrk -t1 -c32 -d10 -s test/perf/http/delta.lua http://127.0.0.1:5001 N ENFORCE
local answers, enforce, n = 1, "false", 0

function init(args)
    answers, enforce = tonumber(args[1]), args[2]
end

function request()
    n = n + 1
    local body = string.format('{"channel_id":"u%d","channel_type":1,"from_uid":"bot","client_msg_no":"answer",' ..
        '"event_id":"%d","event_type":"stream.delta","payload":{"kind":"text","delta":"word "},"enforce":%s}',
        n % answers, n, enforce)
    return wrk.format("POST", "/message/event", {["Content-Type"] = "application/json"}, body)
end
