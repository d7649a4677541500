"""Polls every unit once a second with pymodbus, decodes its registers, and stores nothing. Prints a line for each round."""
import sys
import time

from pymodbus.client import ModbusTcpClient

port, units, registers = map(int, sys.argv[1:])
client = ModbusTcpClient("127.0.0.1", port)
while True:
    for unit in range(1, units + 1):
        values = [each * 0.1 for each in client.read_input_registers(0, registers, slave=unit).registers]
    print(flush=True)
    time.sleep(1 - time.monotonic() % 1)
