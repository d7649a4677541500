import type { Driver, Sample } from './driver.ts';

const FILE = 'proc/net/wireless';
/** Interface, status, link quality, level: ` wlan0: 0000   54.  -56.  -256 …` */
const ROW = /^\s*([^\s:]+):\s+[0-9a-f]+\s+-?\d+\.?\s+(-?\d+)/i;

/** Wi-Fi signal strength in dBm. net/wireless/wext-proc.c; iwconfig(8). */
export const readWifi: Driver = async (fs) => {
  const samples: Sample[] = [];
  for (const line of ((await fs.read(FILE)) ?? '').split('\n')) {
    const [, name, level] = ROW.exec(line) ?? [];
    // The level is 0 when disconnected, and positive from drivers that do not report dBm.
    if (Number(level) < 0)
      samples.push({ sensor: `wireless/${name}`, metric: 'signal_strength', value: Number(level) });
  }
  return samples;
};
