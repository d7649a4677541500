"""Validates the cards given as JSON on stdin with cloud-init's parsers and schemas, and prints what it read. Applies nothing."""
import json
import sys

import jsonschema  # without it, cloud-init would skip validation silently
from cloudinit import util
from cloudinit.config import schema
from cloudinit.net import network_state


def validate(files: dict) -> dict:
    user, meta, network = (util.load_yaml(files[name]) for name in ("user-data", "meta-data", "network-config"))
    schema.validate_cloudconfig_schema(user, schema.get_schema(), strict=True)
    state = network_state.parse_net_config_data(network["network"], skip_broken=False)
    wlan = state.config["wifis"]["wlan0"]
    return {
        "hostnames": [user["hostname"], meta["local-hostname"]],
        "users": [[each["name"], each["ssh_authorized_keys"]] for each in user.get("users", [])],
        "country": wlan["regulatory-domain"],
        # As pairs, because JSON would turn a key that was misread as a number back into a string.
        "accessPoints": list(wlan["access-points"].items()),
    }


json.dump([validate(files) for files in json.load(sys.stdin)], sys.stdout)
