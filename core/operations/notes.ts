import { z } from 'zod';
import { operation } from '../clients/gateway-client/index.ts';
import { lineOfText } from '../protocol/index.ts';
import { meshName as device } from './devices.ts';

export const noteSchema = z
  .object({
    id: z.string(),
    device: z.string(),
    atMs: z.number().describe('The time that the note is about.'),
    text: z.string(),
    by: z.string(),
    createdAtMs: z.number(),
    isFormer: z.boolean().exactOptional().describe('About an earlier device of this name. Only records show it.'),
  })
  .meta({ id: 'Note' });
export type Note = z.output<typeof noteSchema>;

const timeMs = z.coerce.number().optional();
const change = { console: true, staff: true, scope: 'filter', isSelfAudited: true, response: noteSchema } as const;

export const NOTES = {
  list: operation('GET /notes', "List a device's notes, oldest first.", {
    console: true,
    scope: 'filter',
    query: z.strictObject({
      site: device.optional().describe('A site that is connected to this hub. Default: this site.'),
      device,
      fromMs: timeMs,
      toMs: timeMs.describe('Not included.'),
    }),
    response: z.array(noteSchema),
  }),
  add: operation('POST /notes', "Add a note to a device's charts and reports.", {
    ...change,
    audit: 'note.add',
    body: z.strictObject({
      device,
      text: lineOfText(200).min(1, 'must not be empty'),
      at: z.string().max(100).optional().describe("Without an offset, in the site's time zone. Default: now."),
    }),
  }),
  remove: operation('DELETE /notes/:id', 'Remove a note. Staff can remove only their own.', {
    ...change,
    audit: 'note.remove',
  }),
};
