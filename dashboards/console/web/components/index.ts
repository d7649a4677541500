export { CodeBlock, CopyButton } from './copy.tsx';
export { Dialog, FormDialog } from './dialog.tsx';
export { Field, Segmented, SelectField, TextField } from './field.tsx';
export { Form } from './form.tsx';
export { Icon } from './icon.tsx';
export { Badge, Card, Empty, ErrorMessage, Facts, Loaded, Page, type Tone } from './layout.tsx';
export { DeviceField, labelIn, MetricField, Picker, useDeviceRows } from './pickers.tsx';
export { Pager, Table } from './table.tsx';
export { Ago, Spark, Time, Value } from './value.tsx';
