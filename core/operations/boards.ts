import { z } from 'zod';
import { operation } from '../clients/gateway-client/index.ts';
import {
  BOARD_LIMITS,
  boardListSchema,
  boardSchema,
  boardItemSchema as item,
  boardNameSchema as name,
} from '../protocol/boards.ts';
import { revisionQuery } from '../protocol/records.ts';

const change = { console: true, isSelfAudited: true } as const;
const edit = { ...change, query: revisionQuery } as const;

export const BOARDS = {
  list: operation('GET /boards', 'List boards, with their pins and links.', {
    scope: 'filter',
    console: true,
    query: z.strictObject({ local: z.stringbool().optional().describe("Read this gateway's copy, without a quorum.") }),
    response: boardListSchema,
  }),
  add: operation('POST /boards', 'Add or replace a board.', {
    ...edit,
    audit: 'board.add',
    body: z.strictObject({
      name,
      item: item.optional().describe('Its first pin.'),
      pins: z
        .array(boardSchema.shape.pins.element.partial({ isRemoved: true }).strict())
        .max(BOARD_LIMITS.pins)
        .optional(),
      units: boardSchema.shape.units,
      replace: z
        .boolean()
        .optional()
        .describe('Replaces the pins and units of the board of this name. Its links stay.'),
    }),
    response: z.object({ id: z.string() }),
  }),
  rename: operation('POST /boards/:id', 'Rename a board.', {
    ...edit,
    audit: 'board.rename',
    body: z.strictObject({ name }),
  }),
  units: operation('POST /boards/:id/units', "Choose a board's units; null restores the default.", {
    ...edit,
    audit: 'board.units',
    body: z.strictObject({ units: boardSchema.shape.units.unwrap().nullable() }),
  }),
  remove: operation('DELETE /boards/:id', 'Delete a board and its links.', { ...edit, audit: 'board.remove' }),
  pin: operation('POST /boards/:id/pin', 'Pin a tile, a chart or daily bars.', {
    ...edit,
    audit: 'board.pin',
    body: z.strictObject({ item }),
  }),
  unpin: operation('POST /boards/:id/unpin', 'Remove a pin.', {
    ...edit,
    audit: 'board.unpin',
    body: z.strictObject({ item }),
  }),
  move: operation('POST /boards/:id/move', 'Move a pin to a position, counted from 0.', {
    ...edit,
    audit: 'board.move',
    body: z.strictObject({ item, position: z.int().min(0) }),
  }),
  // A link is a credential, so it needs the same access as adding an account.
  link: operation('POST /boards/:id/links', 'Create a read-only link. Only this response has its secret.', {
    ...change,
    access: 'admin',
    audit: 'board.link',
    body: z.strictObject({ name }),
    response: z.object({ secret: z.string() }),
  }),
  open: operation('POST /boards/:id/links/:hash/opened', 'Note that a link is in use. Only the console may call it.', {
    console: true,
    access: 'reader',
    scope: 'refuse',
  }),
  revoke: operation('DELETE /boards/:id/links/:hash', 'Revoke a link.', { ...change, audit: 'board.revoke' }),
};
