import { type Collection, followName } from '../../../gateway/collections/index.ts';

export const moveDevice = <T>({ records }: { records: Collection<T> }, from: string, to: string, site?: string) =>
  followName(records, { kind: 'device', from, to, by: 'ada', ...(site && { site }) });
