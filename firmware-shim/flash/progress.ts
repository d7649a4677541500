import type { CommandIo } from '../../core/base/command/io.ts';
import { bytes, duration } from '../../core/base/command/output.ts';
import { writeRaw } from '../../core/base/command/terminal.ts';
import { systemClock } from '../../core/base/time/index.ts';

const PARTS_WITHOUT_TERMINAL = 10;

/** Reports each step's progress and speed: on one line on a terminal, otherwise a line per 10%. */
export function progressLine(
  totalBytes: number,
  stream: CommandIo['stderr'],
): (doing: string, doneBytes: number) => void {
  let step = { doing: '', startedMs: 0, part: -1 };
  return (doing, doneBytes) => {
    const nowMs = systemClock.monotonicMs();
    if (doing !== step.doing) step = { doing, startedMs: nowMs, part: -1 };
    const isDone = doneBytes >= totalBytes;
    const part = Math.floor((doneBytes / totalBytes) * (stream.isTTY ? 100 : PARTS_WITHOUT_TERMINAL));
    if (part === step.part) return;
    step.part = part;
    const elapsedMs = nowMs - step.startedMs;
    const speed = elapsedMs > 0 ? `, ${bytes((doneBytes / elapsedMs) * 1_000)}/s` : '';
    const leftMs = (elapsedMs / doneBytes) * (totalBytes - doneBytes);
    const left = isDone || elapsedMs === 0 ? '' : `, ${duration(leftMs)} left`;
    const text = `${doing}: ${Math.floor((doneBytes / totalBytes) * 100)} % of ${bytes(totalBytes)}${speed}${left}`;
    if (stream.isTTY) writeRaw(stream, '\r');
    stream.write(stream.isTTY ? `${text.padEnd(78)}${isDone ? '\n' : ''}` : `${text}\n`);
  };
}
