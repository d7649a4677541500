"""pymodbus with Modbus TCP on one port and RTU frames on another. modbus.ts controls it with one JSON line for each command."""
import asyncio
import json
import logging
import sys

from pymodbus.datastore import ModbusServerContext, ModbusSlaveContext, ModbusSparseDataBlock
from pymodbus.framer.rtu_framer import ModbusRtuFramer
from pymodbus.framer.socket_framer import ModbusSocketFramer
from pymodbus.server.async_io import ModbusConnectedRequestHandler, ModbusTcpServer

logging.disable(logging.CRITICAL)
TABLES = {"input": "i", "holding": "h", "coil": "c", "discrete": "d"}
context = ModbusServerContext(slaves={}, single=False)
state = {"requests": [], "offline": set(), "hold": False, "held": b"", "connections": 0}


class Table(ModbusSparseDataBlock):
    def validate(self, address, count=1):
        return count > 0 and all(each in self.values for each in range(address, address + count))


class Handler(ModbusConnectedRequestHandler):
    def connection_made(self, transport):
        state["connections"] += 1
        super().connection_made(transport)

    def execute(self, request, *addr):
        count = getattr(request, "count", 1)
        state["requests"].append([request.unit_id, request.function_code, getattr(request, "address", 0), count])
        del state["requests"][:-10000]
        if request.unit_id not in state["offline"]:
            super().execute(request, *addr)

    def _send_(self, data):
        data, state["held"] = state["held"] + data, b""
        if state["hold"]:
            state["hold"], state["held"] = False, data
        else:
            super()._send_(data)


def run(command, *args):
    if command == "set":
        for unit, tables in args[0].items():
            if int(unit) not in context:
                blocks = {key: Table({0: 0}) for key in ("ir", "hr", "co", "di")}
                for block in blocks.values():
                    block.values.clear()
                context[int(unit)] = ModbusSlaveContext(**blocks, zero_mode=True)
            for table, runs in tables.items():
                for address, values in runs.items():
                    context[int(unit)].store[TABLES[table]].values.update(enumerate(values, int(address)))
    elif command == "get":
        unit, table, address, count = args
        return [int(context[unit].store[TABLES[table]].values[address + at]) for at in range(count)]
    elif command == "offline":
        state["offline"] = set(args[0])
    elif command == "hold":
        state["hold"] = True
    elif command == "requests":
        requests, state["requests"] = state["requests"], []
        return requests
    elif command == "connections":
        return state["connections"]
    return None


async def main():
    loop = asyncio.get_running_loop()
    for port, framer in zip(sys.argv[1:], (ModbusSocketFramer, ModbusRtuFramer)):
        server = ModbusTcpServer(context, framer, address=("127.0.0.1", int(port)), ignore_missing_slaves=True)
        await loop.create_server(lambda server=server: Handler(server), *server.address, reuse_address=True)
    commands = asyncio.StreamReader(limit=2**26)
    await loop.connect_read_pipe(lambda: asyncio.StreamReaderProtocol(commands), sys.stdin)
    async for line in commands:
        print(json.dumps(run(*json.loads(line))), flush=True)


asyncio.run(main())
