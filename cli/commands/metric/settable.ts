/** The options of `metric set` and `metric clear`. */
export const SETTABLE = [
  'scale',
  'offset',
  'min',
  'max',
  'unit',
  'label',
  'states',
  'counter',
  'kind',
  'optional',
  'verbatim',
] as const;
