-- Posts the JSON bodies in turn.  wrk -t1 -c32 -d10 -s test/perf/http/post.lua http://127.0.0.1:5001 PATH BODY...
local requests, n = {}, 0

function init(args)
    for i = 2, #args do
        requests[i - 1] = wrk.format("POST", args[1], {["Content-Type"] = "application/json"}, args[i])
    end
end

function request()
    n = n + 1
    return requests[n % #requests + 1]
end
