import { setMaxListeners } from 'node:events';
import type { InputsConfig } from '../../core/device/setup/inputs-config.ts';
import type { Output } from '../gpio/index.ts';
import { repeatCommand } from './command.ts';
import { Input, type InputDeps } from './input.ts';
import { followSerial } from './serial.ts';

export interface Inputs {
  /** The writable Modbus switches. */
  outputs: ReadonlyMap<string, Output>;
  start(): void;
  stop(): Promise<void>;
}

/** The configured serial ports, commands and Modbus units. Rejects with CONFIG_UNREADABLE or CONFIG_INVALID for a register map. */
export async function openInputs({ serial, commands, modbus }: InputsConfig, deps: InputDeps): Promise<Inputs> {
  const polling = Object.keys(modbus).length > 0 ? (await import('./modbus.ts')).openModbus(modbus, deps) : undefined;
  const stopping = new AbortController();
  const { signal } = stopping;
  setMaxListeners(0, signal);
  const running: Promise<void>[] = [];
  return {
    outputs: polling?.outputs ?? new Map(),
    start() {
      for (const [name, port] of Object.entries(serial))
        running.push(followSerial(new Input(name, deps), port, signal));
      for (const [name, each] of Object.entries(commands))
        running.push(repeatCommand(new Input(name, deps), each, signal));
      polling?.start();
    },
    async stop() {
      stopping.abort();
      await Promise.all([...running, polling?.stop()]);
    },
  };
}
