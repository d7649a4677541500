import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { LatticeError, messageOf } from '../../core/errors/index.ts';
import type { GpioLine } from './line.ts';

/*
 * The command lines of the programs of libgpiod, which version 2 changed: Debian 12 has 1.6, Debian 13 has 2.2. They use the kernel's
 * character device (Documentation/userspace-api/gpio/chardev.rst). gpioget(1), gpioset(1), gpiomon(1).
 *
 * A line belongs to the process that asked for it, and what it does when that ends is undefined. So an output is held by a gpioset that
 * goes on, and an input is watched by a gpiomon.
 */
export type ToolsVersion = 1 | 2;

const BIAS_OF_V1 = { 'as-is': 'as-is', disabled: 'disable', 'pull-up': 'pull-up', 'pull-down': 'pull-down' } as const;

export function getArguments(version: ToolsVersion, line: GpioLine): string[] {
  return version === 1
    ? [...wiring(1, line), line.chip, `${line.line}`]
    : ['--numeric', ...wiring(2, line), `${line.line}`];
}

/** Version 1 ends when its standard input does, and so with us; version 2 has no such way, and is ended by the service manager. */
export function setArguments(version: ToolsVersion, line: GpioLine, value: boolean): string[] {
  const setting = `${line.line}=${Number(value)}`;
  return version === 1
    ? ['--mode=wait', ...wiring(1, line), line.chip, setting]
    : ['--banner', ...wiring(2, line), setting];
}

/** A line of output for each edge; see valueOfEdge. */
export function monitorArguments(version: ToolsVersion, line: GpioLine): string[] {
  return version === 1
    ? ['--line-buffered', '--format=%e', ...wiring(1, line), line.chip, `${line.line}`]
    : ['--format=%e', ...wiring(2, line), `${line.line}`];
}

/** What the line is after an edge. A rising one is 1 for both versions, a falling one 0 for version 1 and 2 for version 2. */
export function valueOfEdge(output: string): boolean {
  return output.trim() === '1';
}

/** Rejects with DEVICE_CALL_FAILED when the programs are not there. */
export async function toolsVersion(folder: string): Promise<ToolsVersion> {
  try {
    const { stdout } = await promisify(execFile)(`${folder}gpioget`, ['--version']);
    return /v1\./.test(stdout) ? 1 : 2;
  } catch (cause) {
    const what = `Cannot run the libgpiod tools (${messageOf(cause)}); on Debian, install gpiod`;
    throw new LatticeError('DEVICE_CALL_FAILED', `${what}.`, { cause });
  }
}

function wiring(version: ToolsVersion, { chip, activeLow, bias }: GpioLine): string[] {
  return [
    ...(version === 2 ? [`--chip=${chip}`] : []),
    ...(activeLow ? ['--active-low'] : []),
    ...(bias === 'as-is' ? [] : [`--bias=${version === 1 ? BIAS_OF_V1[bias] : bias}`]),
  ];
}
