# A DHT22 on a board with MicroPython as a device of a Lattice mesh. Not run on hardware yet.
import json
import os
import time

import dht
import machine
import network
from umqtt.simple import MQTTClient

WIFI = ("Home", "…")
BROKER = "192.168.1.10"
SITE = "home"
DEVICE = "kitchen"
PASSWORD = "…"  # see README.md beside this folder
INTERVAL_S = 10


def topic(kind):
    return "mesh/v1/%s/%s/%s" % (SITE, DEVICE, kind)


def connect():
    wifi = network.WLAN(network.STA_IF)
    wifi.active(True)
    if not wifi.isconnected():
        wifi.connect(*WIFI)
        while not wifi.isconnected():
            time.sleep(1)
    # Any client id works; a fixed one lets a reconnect replace the stale connection.
    client = MQTTClient(DEVICE, BROKER, user=DEVICE, password=PASSWORD, keepalive=60)
    client.set_last_will(topic("availability"), "offline", retain=True, qos=1)
    client.connect()
    client.publish(topic("meta"), json.dumps({"name": "Kitchen", "model": "MicroPython", "source": "sensor"}), retain=True, qos=1)
    client.publish(topic("availability"), "online", retain=True, qos=1)
    return client


sensor = dht.DHT22(machine.Pin(4))
boot = "".join("%02x" % byte for byte in os.urandom(4))
seq = 0
client = None
reading = None
while True:
    try:
        if reading is None:
            sensor.measure()
            seq += 1
            reading = json.dumps(
                {"boot": boot, "seq": seq, "temperature": sensor.temperature(), "humidity": sensor.humidity()}
            )
        if client is None:
            client = connect()
        # QoS 1: it returns when the broker has the reading on its disk. Until then the same reading is sent again.
        client.publish(topic("state"), reading, qos=1)
        reading = None
    except OSError:
        client = None
        time.sleep(2)
        continue
    time.sleep(INTERVAL_S)
