import type { DeviceLogin } from '../../core/operations/device-batches.ts';

/** A file for `device import`. Even devices are freezers, whose limit is alternately -15 and -10; the others are shelves. */
export function fleetCsv(devices: number, shopDevices: number): string {
  const rows = Array.from({ length: devices }, (_, at) => {
    const shop = String(Math.floor(at / shopDevices) + 1).padStart(2, '0');
    return `d-${at},,Unit ${at},Store ${shop},${at % 2 ? 'shelf,' : `freezer,${at % 4 ? -10 : -15}`}\n`;
  });
  return `device,kind,label,location,type,max\n${rows.join('')}`;
}

/** Parses a file of logins that has no quoted cells. */
export function loginsIn(text: string): DeviceLogin[] {
  const [keys = [], ...rows] = text
    .trim()
    .split('\n')
    .map((line) => line.split(','));
  return rows.map((cells) => Object.fromEntries(keys.map((key, at) => [key, cells[at]])) as DeviceLogin);
}
