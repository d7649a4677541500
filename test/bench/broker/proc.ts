import { readFileSync } from 'node:fs';

/** /proc reports times in 1/100 s, whatever the kernel's own tick rate (proc(5), sysconf(_SC_CLK_TCK)). */
const MS_PER_TICK = 10;
const PAGE_BYTES = 4096;

/** The process's user and system CPU time over all threads, in ms. */
export function cpuMs(pid: number): number {
  return cpuMsOf(readFileSync(`/proc/${pid}/stat`, 'latin1'));
}

/** The CPU time of this process's children that have exited, in ms. */
export function childrenCpuMs(): number {
  return cpuMsOf(readFileSync('/proc/self/stat', 'latin1'), 16);
}

/** Adds a field of /proc/PID/stat to the next one; see proc(5). The name in field 2 may contain spaces and parentheses. */
export function cpuMsOf(stat: string, userField = 14): number {
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  return (Number(fields[userField - 3]) + Number(fields[userField - 2])) * MS_PER_TICK;
}

export function residentBytes(pid: number): number {
  return Number(readFileSync(`/proc/${pid}/statm`, 'latin1').split(' ')[1]) * PAGE_BYTES;
}

/** Total busy time of all cores since boot, in ms. */
export function machineBusyMs(): number {
  return machineBusyMsOf(readFileSync('/proc/stat', 'latin1'));
}

/** Sums user, nice, system, irq, softirq and steal from the first line of /proc/stat; see proc(5). */
export function machineBusyMsOf(stat: string): number {
  const [user, nice, system, , , irq, softirq, steal] = stat.slice(3, stat.indexOf('\n')).trim().split(' ').map(Number);
  return [user, nice, system, irq, softirq, steal].reduce<number>((sum, ticks) => sum + (ticks ?? 0), 0) * MS_PER_TICK;
}
