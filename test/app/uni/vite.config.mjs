import plugin from '@dcloudio/vite-plugin-uni';

export default { plugins: [plugin.default()] };
