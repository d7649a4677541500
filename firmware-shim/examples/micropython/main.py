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
INTERVAL_S = 10  # below the keepalive of 60 s
TIMEOUT_S = 20


def topic(kind):
    return "mesh/v1/%s/%s/%s" % (SITE, DEVICE, kind)


def join_wifi():
    wifi = network.WLAN(network.STA_IF)
    wifi.active(True)
    if not wifi.isconnected():
        wifi.connect(*WIFI)
    for _ in range(TIMEOUT_S):
        if wifi.isconnected():
            return
        time.sleep(1)
    wifi.disconnect()
    raise OSError("no Wi-Fi")


def publish(client, kind, payload, retain=False):
    # umqtt.simple clears the timeout after every packet, and lets its packet id grow beyond 16 bits.
    client.sock.settimeout(TIMEOUT_S)
    client.pid %= 65535
    # QoS 1: returns when the broker has the message on disk.
    client.publish(topic(kind), payload, retain=retain, qos=1)


def connect(client):
    join_wifi()
    client.set_last_will(topic("availability"), "offline", retain=True, qos=1)
    try:
        client.connect(timeout=TIMEOUT_S)
    except TypeError:  # older versions of umqtt.simple have no timeout
        client.connect()
    publish(client, "meta", json.dumps({"name": "Kitchen", "model": "MicroPython", "source": "sensor"}), retain=True)
    publish(client, "availability", "online", retain=True)


def measure(sensor):
    try:
        sensor.measure()
        return sensor.temperature(), sensor.humidity()
    except Exception as error:  # a checksum error is not an OSError
        print("sensor:", repr(error))
        return None, None  # null marks a metric as unavailable


sensor = dht.DHT22(machine.Pin(4))
boot = "".join("%02x" % byte for byte in os.urandom(4))
seq = 0
client = None
reading = None
while True:
    try:
        if client is None:
            # Any client id works; a fixed one lets a reconnect replace the stale connection.
            client = MQTTClient(DEVICE, BROKER, user=DEVICE, password=PASSWORD, keepalive=60)
            connect(client)
        # An unacknowledged reading is sent again with the same seq.
        if reading is None:
            temperature, humidity = measure(sensor)
            seq += 1
            reading = json.dumps({"boot": boot, "seq": seq, "temperature": temperature, "humidity": humidity})
        publish(client, "state", reading)
        reading = None
        time.sleep(INTERVAL_S)
    except Exception as error:
        # A refused login is an MQTTException, and a closed connection may be an IndexError or an AssertionError.
        print("connection:", repr(error))
        if client and client.sock:
            client.sock.close()
        client = None
        time.sleep(2 + os.urandom(1)[0] % 4)  # jitter, so that a fleet does not reconnect at once
