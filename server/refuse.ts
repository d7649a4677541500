import { LatticeError } from '../core/base/errors/index.ts';

export function refuse(detail: string): never {
  throw new LatticeError('REFUSED_FOR_SAFETY', detail);
}
