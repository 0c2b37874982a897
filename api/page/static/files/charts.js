// Draws the elements with data-chart.
"use strict";

const charts = new Map();

// A canvas cannot resolve variables or light-dark().
function color(element, name) {
  element.style.color = `var(--${name})`;
  return getComputedStyle(element).color;
}

const chartOptions = {
  bars: (element) => ({
    height: 56,
    axes: [{ show: false }, { show: false }],
    scales: { x: { range: (_, first, last) => [first - 1800, last + 1800] }, y: { range: (_, __, most) => [0, Math.max(most, 5)] } },
    series: [{}, { fill: () => color(element, "warn"), width: 0, paths: uPlot.paths.bars({ size: [0.8] }), points: { show: false } }],
  }),
  lines(element) {
    const paint = (name) => () => color(element, name);
    const axis = { stroke: paint("muted"), ticks: { show: false }, grid: { stroke: paint("line"), width: 1 } };
    const clock = (seconds) => formatTime(seconds * 1000, { timeStyle: "short", hourCycle: "h23" });
    return {
      height: 160,
      axes: [
        { ...axis, grid: { show: false }, size: 28, space: 90, values: (_, ticks) => ticks.map(clock) },
        { ...axis, size: 60, values: (_, ticks) => ticks.map((ms) => `${ms} ms`) },
      ],
      scales: { x: { range: ({ data: [times] }) => [times.at(-1) - 3600, times.at(-1)] }, y: { range: (_, __, most) => [0, most * 1.1 || 1] } },
      series: [{}, { stroke: paint("accent"), width: 1.5 }, { stroke: paint("edge"), width: 1.5 }],
    };
  },
};

function drawCharts() {
  for (const [element, chart] of charts) {
    if (!element.isConnected && charts.delete(element)) chart.destroy();
  }
  for (const element of document.querySelectorAll("[data-chart]")) {
    const data = JSON.parse(element.dataset.series);
    const width = element.clientWidth;
    const chart = charts.get(element);
    if (chart) {
      chart.setSize({ width, height: chart.height });
      chart.setData(data);
    } else {
      const options = { width, legend: { show: false }, cursor: { show: false }, ...chartOptions[element.dataset.chart](element) };
      charts.set(element, new uPlot(options, data, element));
    }
  }
}

document.addEventListener("rendered", drawCharts);
addEventListener("resize", drawCharts);
matchMedia("(prefers-color-scheme: dark)").addEventListener("change", drawCharts);
