import { z } from 'zod';
import { BOARDS } from '../../../core/operations/boards.ts';
import { BOARD_LIMITS, boardItemSchema } from '../../../core/protocol/boards.ts';
import { type Call, section } from '../../collections/index.ts';
import type { Boards } from './boards.ts';

const { name, units } = BOARDS.add.body.shape;

export function boardsSection(all: Boards) {
  const paramsOf = async (name: string) => ({
    id: (await all.list()).boards.find((each) => each.name === name)?.id ?? '',
  });
  const rename = async (from: string, name: string, call: Call) =>
    from === name || call(BOARDS.rename, { params: await paramsOf(from), body: { name } });
  return section({
    key: 'boards',
    schema: z.strictObject({ name, units, pins: boardItemSchema.array().max(BOARD_LIMITS.pins).default([]) }),
    max: BOARD_LIMITS.boards,
    idOf: ({ name }) => name.toLowerCase(),
    read: async () =>
      (await all.list()).boards.map((board) => ({
        ...board,
        pins: board.pins.flatMap(({ item, isRemoved }) => (isRemoved ? [] : item)),
      })),
    check: (board) => ({ ...board, pins: all.checked(board.pins) }),
    refs: ({ pins }) => pins,
    async write({ name, units, pins }, call, known) {
      await rename(known?.name ?? name, name, call);
      await call(BOARDS.add, { body: { name, units, pins: pins.map((item) => ({ item })), replace: true } });
    },
    remove: async ({ name }, call) => call(BOARDS.remove, { params: await paramsOf(name) }),
  });
}
