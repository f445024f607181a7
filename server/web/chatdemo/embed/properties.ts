// The CSS properties `--wkim-NAME` that an app may set on <wkim-chat>. The element hands their computed values to its frame.
export const PROPERTIES: string[] = ['font', 'font-size', 'radius', 'background', 'surface', 'border', 'text', 'soft-text', 'bubble', 'own-bubble', 'own-text'];
