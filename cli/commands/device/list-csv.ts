import { io } from '../../../core/base/command/io.ts';
import { EXIT } from '../../../core/base/errors/index.ts';
import { devicesCsv } from '../../../core/operations/device-batches.text.ts';
import { DEVICE_BATCHES } from '../../../core/operations/device-batches.ts';
import type { DeviceFilter } from '../../../core/operations/device-view.ts';
import { callSite } from '../../clients/gateway-api.ts';

/** Prints the columns that `device import` reads. */
export async function deviceListCsv(options: { data: string } & DeviceFilter): Promise<number> {
  const { where, state, battery } = options;
  const { rows } = await callSite(options, DEVICE_BATCHES.rows, { query: { where, state, battery } });
  io().stdout.write(devicesCsv(rows));
  return EXIT.ok;
}
