// The few words that are needed without loading a language: what <wkim-chat> says when it has no chat, and the word that
// mentions everybody, which can arrive in any language. All but the English ones were translated by models.

export const NOTES = {
  en: { chat: 'Chat', retry: 'Try again', signedOut: 'You are signed out.', signInAgain: 'Sign in again', everyone: 'all',
    notSignedIn: 'Sign in to use the chat.', chatUnavailable: 'The chat is not available at the moment.', ownChat: 'You cannot chat with yourself.',
    notRemoved: 'Your chats could not be removed from this browser. Clear the data of this site.' },
  zh: { chat: '聊天', retry: '重试', signedOut: '你已退出登录。', signInAgain: '重新登录', everyone: '所有人',
    notSignedIn: '请先登录再使用聊天。', chatUnavailable: '聊天暂时不可用。', ownChat: '不能和自己聊天。',
    notRemoved: '未能从此浏览器中删除你的聊天记录，请清除本站数据。' },
  de: { chat: 'Chat', retry: 'Erneut versuchen', signedOut: 'Du bist abgemeldet.', signInAgain: 'Erneut anmelden', everyone: 'alle',
    notSignedIn: 'Melde dich an, um den Chat zu nutzen.', chatUnavailable: 'Der Chat ist gerade nicht verfügbar.',
    ownChat: 'Du kannst nicht mit dir selbst chatten.',
    notRemoved: 'Deine Chats konnten nicht aus diesem Browser entfernt werden. Lösche die Daten dieser Website.' },
  es: { chat: 'Chat', retry: 'Reintentar', signedOut: 'Has cerrado la sesión.', signInAgain: 'Volver a iniciar sesión', everyone: 'todos',
    notSignedIn: 'Inicia sesión para usar el chat.', chatUnavailable: 'El chat no está disponible en este momento.',
    ownChat: 'No puedes chatear contigo.', notRemoved: 'No se pudieron borrar tus chats de este navegador. Borra los datos de este sitio.' },
  fr: { chat: 'Messagerie', retry: 'Réessayer', signedOut: 'Votre session est fermée.', signInAgain: 'Se reconnecter', everyone: 'tous',
    notSignedIn: 'Connectez-vous pour utiliser la messagerie.', chatUnavailable: 'La messagerie est indisponible pour le moment.',
    ownChat: 'Vous ne pouvez pas discuter avec vous-même.',
    notRemoved: 'Vos discussions n’ont pas pu être supprimées de ce navigateur. Effacez les données de ce site.' },
  ja: { chat: 'チャット', retry: '再試行', signedOut: 'ログアウトしました。', signInAgain: '再ログイン', everyone: '全員',
    notSignedIn: 'チャットを使うにはログインしてください。', chatUnavailable: '現在チャットを利用できません。', ownChat: '自分とはチャットできません。',
    notRemoved: 'このブラウザからチャットを削除できませんでした。このサイトのデータを消去してください。' },
  ar: { chat: 'الدردشة', retry: 'إعادة المحاولة', signedOut: 'تم تسجيل خروجك.', signInAgain: 'تسجيل الدخول مجددًا', everyone: 'الجميع',
    notSignedIn: 'سجّل الدخول لاستخدام الدردشة.', chatUnavailable: 'الدردشة غير متاحة حاليًا.', ownChat: 'لا يمكنك الدردشة مع نفسك.',
    notRemoved: 'تعذّرت إزالة دردشاتك من هذا المتصفح. امسح بيانات هذا الموقع.' },
};

/** The language for a tag such as de-CH. If we do not have it, the browser's languages are tried, and then English. */
export function languageFor(tag) {
  const codes = [tag, ...navigator.languages].map((one) => one.toLowerCase().split(/[-_]/)[0]);
  return /** @type {keyof typeof NOTES} */ (codes.find((code) => Object.keys(NOTES).includes(code)) ?? 'en');
}
