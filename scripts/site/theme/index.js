// VitePress's default theme, with the site's own search and styles.
import { useData } from 'vitepress';
import DefaultTheme from 'vitepress/theme';
import { h, onMounted, watch } from 'vue';
import { keepPlace } from './keep-place.js';
import SearchDialog from './search-dialog.vue';
import './style.css';

const Layout = {
  setup() {
    const { isDark } = useData();
    // TypeDoc reads this key, so the API reference has the same appearance as the manual.
    const share = (dark) => {
      const isSystems = dark === matchMedia('(prefers-color-scheme: dark)').matches;
      localStorage.setItem('tsd-theme', isSystems ? 'os' : dark ? 'dark' : 'light');
    };
    onMounted(() => watch(isDark, share, { immediate: true }));
    onMounted(keepPlace);
    return () => h(DefaultTheme.Layout, null, { 'nav-bar-content-before': () => h(SearchDialog) });
  },
};

export default { extends: DefaultTheme, Layout };
