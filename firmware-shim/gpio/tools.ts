import { type ExecException, execFile } from 'node:child_process';
import { access, constants } from 'node:fs/promises';
import { resolve } from 'node:path';
import { promisify } from 'node:util';
import { LatticeError, messageOf } from '../../core/base/errors/index.ts';
import type { GpioLine } from './line.ts';

/*
 * Arguments for libgpiod's gpioget(1), gpioset(1) and gpiomon(1), which changed in version 2: Debian 12 has 1.6, Debian 13 has
 * 2.2.
 *
 * A line's state is undefined once the process that requested it exits (Documentation/userspace-api/gpio/chardev.rst). So a
 * long-running gpioset holds each output, and a gpiomon watches each input.
 */
export type ToolsVersion = 1 | 2;

/** A line whose chip is known. */
type Located = GpioLine & { chip: string };

/** The labels of the chip behind a Raspberry Pi's header. Its number varies with the kernel: 0, 4 or over 10 on a Pi 5. */
const HEADER_LABEL = /^pinctrl-(rp1|bcm2835|bcm2711)$/;

const BIAS_OF_V1 = { 'as-is': 'as-is', disabled: 'disable', 'pull-up': 'pull-up', 'pull-down': 'pull-down' } as const;

export function getArguments(version: ToolsVersion, line: Located): string[] {
  return version === 1
    ? [...wiring(1, line), line.chip, `${line.line}`]
    : ['--numeric', ...wiring(2, line), `${line.line}`];
}

/** Arguments for gpioset. Version 1 exits with the shim, when its stdin closes; version 2 relies on the service manager. */
export function setArguments(version: ToolsVersion, line: Located, value: boolean): string[] {
  const setting = `${line.line}=${Number(value)}`;
  return version === 1
    ? ['--mode=wait', ...wiring(1, line), line.chip, setting]
    : ['--banner', ...wiring(2, line), setting];
}

/** Prints one line per edge; see valueOfEdge. */
export function monitorArguments(version: ToolsVersion, line: Located): string[] {
  return version === 1
    ? ['--line-buffered', '--format=%e', ...wiring(1, line), line.chip, `${line.line}`]
    : ['--format=%e', ...wiring(2, line), `${line.line}`];
}

/** The level after an edge. Rising is 1; falling is 0 in version 1 and 2 in version 2. */
export function valueOfEdge(output: string): boolean {
  return output.trim() === '1';
}

/** Rejects with DEVICE_CALL_FAILED if the tools are missing. */
export async function toolsVersion(folder: string): Promise<ToolsVersion> {
  try {
    const { stdout } = await promisify(execFile)(`${folder}gpioget`, ['--version']);
    return /v1\./.test(stdout) ? 1 : 2;
  } catch (cause) {
    const what = `Cannot run the libgpiod tools (${messageOf(cause)}); on Debian, install gpiod`;
    throw new LatticeError('DEVICE_CALL_FAILED', `${what}.`, { cause });
  }
}

/** Finds the line's chip by its label. Rejects with DEVICE_CALL_FAILED if the machine lacks it. */
export async function locate(folder: string, line: GpioLine): Promise<Located> {
  const { stdout, stderr } = await promisify(execFile)(`${folder}gpiodetect`).catch((failed: ExecException) => failed);
  const chips = Array.from(`${stdout}`.matchAll(/^(gpiochip(\d+)) \[(.*)\]/gm), ([, ...names]) => names);
  const wanted = line.chip ?? chips.find(([, , label = '']) => HEADER_LABEL.test(label))?.[0] ?? 'gpiochip0';
  // The list is incomplete if gpiodetect may not open one of the chips, and it omits udev's links, such as gpiochip4 on a Pi 5.
  const path = resolve('/dev', wanted.replace(/^\d+$/, 'gpiochip$&'));
  const unlisted = await access(path, constants.W_OK).then(
    () => wanted,
    () => undefined,
  );
  const chip = chips.find((names) => names.includes(wanted))?.[0] ?? unlisted;
  if (chip !== undefined) return { ...line, chip };
  const found = chips.map(([name, , label]) => `${name} [${label}]`).join(', ') || `${stderr}`.trim() || 'none';
  throw new LatticeError('DEVICE_CALL_FAILED', `There is no GPIO chip ${wanted}; gpiodetect lists: ${found}.`);
}

function wiring(version: ToolsVersion, { chip, activeLow, bias }: Located): string[] {
  return [
    ...(version === 2 ? [`--chip=${chip}`] : []),
    ...(activeLow ? ['--active-low'] : []),
    ...(bias === 'as-is' ? [] : [`--bias=${version === 1 ? BIAS_OF_V1[bias] : bias}`]),
  ];
}
