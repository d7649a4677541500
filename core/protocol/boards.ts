import { z } from 'zod';
import { deviceLabelSchema, isFieldName, isMeshName } from './index.ts';
import { recordSchema } from './records.ts';

export const BOARD_LIMITS = { boards: 50, pins: 48, links: 10 };

/** The name of a board or of one of its links. */
export const boardNameSchema = deviceLabelSchema.shape.label.unwrap().min(1, 'must not be empty');

const device = z.string().refine(isMeshName, 'not a valid device name');
const site = z
  .string()
  .refine(isMeshName, 'not a valid site name')
  .exactOptional()
  .describe('At a hub, a connected site.');
const metric = z.string().refine(isFieldName, 'not a valid metric name');

export const boardItemSchema = z
  .discriminatedUnion('kind', [
    z.strictObject({ kind: z.literal('tile'), site, device }),
    z.strictObject({ kind: z.enum(['chart', 'bars']), site, device, metric }),
  ])
  .meta({ id: 'BoardItem' });
export type BoardItem = z.infer<typeof boardItemSchema>;

export const boardSchema = recordSchema(
  'Board',
  {
    name: z.string(),
    units: z.enum(['metric', 'us']).optional().describe("Default: the viewer's, or by a link the site's."),
    pins: z.array(
      z.object({
        item: boardItemSchema,
        isRemoved: z
          .boolean()
          .meta({ readOnly: true, description: 'The pinned device was removed, even if another now has its name.' }),
      }),
    ),
  },
  {
    id: z.string(),
    links: z.array(
      z.object({
        hash: z.string().describe('SHA-256 of the secret, in hex.'),
        name: z.string(),
        by: z.string(),
        createdAtMs: z.number(),
        byMs: z
          .number()
          .optional()
          .describe("Until the link is first opened: when its issuer's account had last changed."),
        loginId: z.string().optional().describe("Until then, too: a digest of its issuer's login."),
        keyId: z.string().optional().describe('The site key that the link ends with.'),
      }),
    ),
  },
);
export type Board = z.infer<typeof boardSchema>;

export const boardListSchema = z.object({ revision: z.int(), boards: z.array(boardSchema) });
export type BoardList = z.infer<typeof boardListSchema>;

/**
 * Filters boards for a user who may see only some devices. Keeps only the pins (tiles and charts) that the user may see, drops boards that
 * are left empty, and removes each board's sharing links. `sees` is undefined for an unrestricted user.
 */
export function visibleBoards(
  boards: Board[],
  sees: ((device: string, metric?: string) => boolean) | undefined,
  seesSite: (site: string) => boolean,
): Board[] {
  if (sees === undefined) return boards;
  return boards.flatMap((board) => {
    const pins = board.pins.filter(
      ({ item, isRemoved }) =>
        !isRemoved &&
        (item.site ? seesSite(item.site) : sees(item.device, item.kind === 'tile' ? undefined : item.metric)),
    );
    return pins.length === 0 ? [] : { ...board, pins, links: [], revision: undefined };
  });
}
