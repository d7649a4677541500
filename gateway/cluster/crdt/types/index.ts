export { AwMap } from './aw-map.ts';
export { DocRef } from './doc-ref.ts';
export { MvRegister } from './mv-register.ts';
export { PnCounter } from './pn-counter.ts';
export { type WindowCell, WindowCells } from './window-cells.ts';
