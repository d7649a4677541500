import { type ExportEvent, readEvents } from '../../../core/history/events.ts';
import type { ExportRequest } from '../../../core/history/export.ts';
import { EXPORT } from '../../../core/operations/export.ts';
import { ApiError, gatewayUrl, request } from './api.ts';

/** Runs an export at a gateway, and resolves with its warnings. Rejects with ApiError, also if it is cut short. */
export async function runExport(
  body: ExportRequest,
  onEvent: (event: ExportEvent) => void,
  signal?: AbortSignal,
): Promise<string[]> {
  for await (const event of readEvents(await request(gatewayUrl(EXPORT.readings), { body, signal }))) {
    if (event.type === 'error') throw new ApiError({ ...event, message: event.detail, remedy: '' });
    if (event.type === 'end') return event.warnings;
    onEvent(event);
  }
  return [];
}
