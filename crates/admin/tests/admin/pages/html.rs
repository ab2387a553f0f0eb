//! Reads the HTML that the pages write: each element is closed, and values are in double quotes.

const VOID: [&str; 5] = ["input", "link", "meta", "br", "wbr"];

/// An element, or a text if it has no tag.
#[derive(Debug, Default)]
pub(super) struct Element {
    pub(super) tag: String,
    attributes: Vec<(String, String)>,
    text: String,
    children: Vec<Element>,
}

impl Element {
    pub(super) fn parse(html: &str) -> Self {
        let mut open = vec![Self::default()];
        for piece in html.split('<').skip(1) {
            let (tag, text) = piece.split_once('>').unwrap();
            let is_closed = match tag.strip_prefix('/') {
                _ if tag.starts_with('!') => false,
                Some(name) => {
                    assert_eq!(open.last().unwrap().tag, name, "{html}");
                    true
                }
                None => {
                    let element = Self::of_tag(tag.trim_end_matches('/'));
                    let is_void = tag.ends_with('/') || VOID.contains(&&*element.tag);
                    open.push(element);
                    is_void
                }
            };
            if is_closed {
                let closed = open.pop().unwrap();
                open.last_mut().unwrap().children.push(closed);
            }
            open.last_mut().unwrap().children.push(Self {
                text: unescaped(text),
                ..Self::default()
            });
        }
        assert_eq!(open.len(), 1, "{html}");
        open.remove(0)
    }

    fn of_tag(text: &str) -> Self {
        let (tag, rest) = text.split_once(' ').unwrap_or((text, ""));
        let mut attributes = Vec::new();
        let mut pieces = rest.split('"');
        while let Some(names) = pieces.next() {
            for name in names.split_whitespace() {
                attributes.push(match name.strip_suffix('=') {
                    Some(name) => (name.to_owned(), unescaped(pieces.next().unwrap())),
                    None => (name.to_owned(), String::new()),
                });
            }
        }
        Self {
            tag: tag.to_owned(),
            attributes,
            ..Self::default()
        }
    }

    pub(super) fn has(&self, attribute: &str) -> bool {
        self.attributes.iter().any(|(name, _)| name == attribute)
    }

    /// The value of an attribute; empty if it is missing.
    pub(super) fn get(&self, attribute: &str) -> &str {
        let found = self.attributes.iter().find(|(name, _)| name == attribute);
        found.map_or("", |(_, value)| value)
    }

    pub(super) fn text(&self) -> String {
        let inner = self.children.iter().map(Self::text);
        inner.fold(self.text.clone(), |all, text| all + &text)
    }

    /// All that it contains, in the order of the page.
    pub(super) fn descendants(&self) -> Vec<&Self> {
        let (mut all, mut left) = (Vec::new(), vec![self]);
        while let Some(one) = left.pop() {
            all.push(one);
            left.extend(one.children.iter().rev());
        }
        all
    }

    pub(super) fn tagged(&self, tag: &str) -> Vec<&Self> {
        let all = self.descendants().into_iter();
        all.filter(|one| one.tag == tag).collect()
    }

    /// Those with this value of an attribute.
    pub(super) fn with(&self, attribute: &str, value: &str) -> Vec<&Self> {
        let all = self.descendants().into_iter();
        all.filter(|one| one.get(attribute) == value).collect()
    }

    /// Whether its text, or its name for screen readers, begins with this.
    pub(super) fn is_labelled(&self, label: &str) -> bool {
        self.text().starts_with(label) || self.get("aria-label").starts_with(label)
    }
}

fn unescaped(text: &str) -> String {
    let text = text.replace("&lt;", "<").replace("&gt;", ">");
    text.replace("&quot;", "\"").replace("&amp;", "&")
}
