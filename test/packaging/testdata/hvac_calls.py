"""Makes one call with hvac for each line of JSON on standard input, and prints a line with the response or the error."""
import json
import sys

import hvac

client = hvac.Client(url=sys.argv[1], verify=sys.argv[2], token=sys.argv[3], timeout=60)
for line in sys.stdin:
    call = json.loads(line)
    try:
        if call["Method"] == "GET":
            response = client.read(call["Path"], wrap_ttl=call["WrapTTL"] or None)
        else:
            response = client.write(call["Path"], wrap_ttl=call["WrapTTL"] or None, **call["Body"])
        result = {"Secret": response if isinstance(response, dict) else None}
    except Exception as error:
        result = {"Error": repr(error)}
    print(json.dumps(result), flush=True)
