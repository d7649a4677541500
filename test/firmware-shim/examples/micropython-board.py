"""Runs the MicroPython example under CPython with the exceptions of umqtt.simple and dht, and prints what it did."""
import json
import runpy
import sys
from unittest.mock import MagicMock, patch

board = MagicMock()
sys.modules.update({name: board for name in ("dht", "machine", "network", "umqtt", "umqtt.simple")})
sensor = board.DHT22()
sensor.measure.side_effect = [None, Exception("checksum error"), None, SystemExit]
sensor.temperature.return_value = 21.5
sensor.humidity.return_value = 40
client = board.MQTTClient()
client.connect.side_effect = [Exception(5), IndexError(), OSError(111), None, None]
states = []


def publish(topic: str, payload: str, **_options: object) -> None:
    if topic.endswith("/state"):
        states.append(json.loads(payload))
        assert len(states) > 1, "the connection closes in the middle of the first PUBACK"


client.publish = publish
with patch("time.sleep"), patch("builtins.print"):
    try:
        runpy.run_path(sys.argv[1])
    except SystemExit:
        json.dump({"states": states, "closed": client.sock.close.call_count}, sys.stdout)
