//! Reads the shipped unit as systemd does.

/// The settings of `[Service]`, in their order.
pub(crate) struct Unit(Vec<(String, String)>);

/// Cargo runs tests in the folder of their package.
pub(crate) const SHIPPED: &str = "../../deploy/cassmail.service";

impl Unit {
    /// The shipped unit.
    pub(crate) fn shipped() -> Self {
        let text = std::fs::read_to_string(SHIPPED).expect("the unit is there");
        let mut unit = Self(Vec::new());
        unit.add(&text);
        unit
    }

    /// Adds a drop-in of the operator.
    pub(crate) fn with(mut self, drop_in: &str) -> Self {
        self.add(drop_in);
        self
    }

    fn add(&mut self, text: &str) {
        let mut section = "";
        for line in text.lines().map(str::trim) {
            if line.starts_with('[') {
                section = line;
            } else if let Some((name, value)) = line.split_once('=')
                && section == "[Service]"
                && !line.starts_with('#')
            {
                self.0.push((name.to_owned(), value.to_owned()));
            }
        }
    }

    /// Every setting with its value.
    pub(crate) fn settings(&self) -> impl Iterator<Item = (&str, &str)> {
        let settings = self.0.iter();
        settings.map(|(name, value)| (name.as_str(), value.as_str()))
    }

    /// The words of a setting, from all of its lines.
    pub(crate) fn words(&self, name: &str) -> Vec<&str> {
        let lines = self.settings().filter(|(found, _)| *found == name);
        lines.flat_map(|(_, value)| value.split(' ')).collect()
    }

    /// The last value of a setting; none if it is not set.
    pub(crate) fn value(&self, name: &str) -> &str {
        self.words(name).last().copied().unwrap_or_default()
    }
}
